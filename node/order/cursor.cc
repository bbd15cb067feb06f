#include "node/order/cursor.h"

#include <openssl/sha.h>

#include <array>
#include <charconv>

#include "wire/base/check.h"

namespace starling::order {

namespace {

constexpr std::size_t cursor_groups_max = 257;  // OrderState::groups_max, and the local log

template <class Number>
bool parse_number(std::string_view text, int base, Number& number) {
  const auto [end, error] = std::from_chars(text.begin(), text.end(), number, base);
  return error == std::errc() && end == text.end();
}

bool parse_id(std::string_view text, Cursor& cursor) {
  GroupId group = GroupId::all;
  if (const std::size_t at = text.find('@'); at != std::string_view::npos) {
    const std::string_view name = text.substr(at + 1);
    group = GroupId::local;
    if (name != "local" &&
        !(name.size() == 32 && parse_number(name.substr(0, 16), 16, group.high) &&
          parse_number(name.substr(16), 16, group.low)))
      return false;
    text = text.substr(0, at);
  }
  const std::size_t dash = text.find('-');
  Position position;
  return dash != std::string_view::npos && parse_number(text.substr(0, dash), 10, position.epoch) &&
         parse_number(text.substr(dash + 1), 10, position.counter) &&
         cursor.emplace(group, position).second;
}

}  // namespace

GroupId group_of(std::string_view topics) {
  if (topics == "all") return GroupId::all;
  std::array<unsigned char, SHA256_DIGEST_LENGTH> hash;
  CHECK(SHA256(reinterpret_cast<const unsigned char*>(topics.data()), topics.size(), hash.data()) !=
        nullptr);
  Reader in(std::as_bytes(std::span(hash)));
  return {in.u64(), in.u64()};
}

[[gnu::flatten]] void append_id(GroupId group, Position position, std::string& out) {
  constexpr std::size_t digits_max = 20;
  std::array<char, 2 * digits_max + 1> text;
  char* at = std::to_chars(text.data(), text.data() + digits_max, position.epoch).ptr;
  *at++ = '-';
  out += std::string_view(text.data(), std::to_chars(at, at + digits_max, position.counter).ptr);
  if (group == GroupId::local) {
    out += "@local";
  } else if (group != GroupId::all) {
    out += '@';
    for (const std::uint64_t half : {group.high, group.low}) {
      for (int shift = 60; shift >= 0; shift -= 4) out += "0123456789abcdef"[half >> shift & 15];
    }
  }
}

std::string to_text(const Cursor& cursor) {
  std::string text;
  append_cursor(cursor, text);
  return text;
}

std::expected<Cursor, std::string> parse_cursor(std::string_view text) {
  Cursor cursor;
  while (cursor.size() < cursor_groups_max) {
    const std::size_t comma = text.find(',');
    if (!parse_id(text.substr(0, comma), cursor)) break;
    if (comma == std::string_view::npos) return cursor;
    text.remove_prefix(comma + 1);
  }
  return std::unexpected("invalid cursor \"" + std::string(text.substr(0, 64)) +
                         "\": expected the id of a total order event (EPOCH-COUNTER), or the "
                         "cursor that came with an event");
}

}  // namespace starling::order
