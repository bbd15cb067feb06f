// Event ids and cursors, and their text form.
//
// A group is the set of sequencers with one topic list. Each group has one log. An event's id is
// its position in that log, written `EPOCH-COUNTER`, with `@GROUP` appended unless the list is
// `all`. A cursor has a position for each log that a consumer reads, separated by commas.
//
// Values and pure functions.
#pragma once

#include <array>
#include <charconv>
#include <expected>
#include <map>
#include <string>

#include "wire/order_batch.h"

namespace starling::order {

// The first half of the SHA-256 hash of a topic list. The hash is cryptographic, because a
// sequencer with the id of another list could act for topics that the policy denies it.
struct GroupId {
  std::uint64_t high = 0, low = 0;
  friend auto operator<=>(const GroupId&, const GroupId&) = default;

  static const GroupId all;
  // Not a group: one member's own log of FIFO, causal and time order events. Its epoch identifies
  // the member's run. Written `@local`.
  static const GroupId local;

  static constexpr const char* label = "group_id";
  static void fields(auto& self, auto&& field) {
    field("high", self.high, field::Varint{});
    field("low", self.low, field::Varint{});
  }
};
inline constexpr GroupId GroupId::all{};
inline constexpr GroupId GroupId::local{UINT64_MAX, UINT64_MAX};

// `topics` is a sorted topic list, as the `sequencer` tag has it.
GroupId group_of(std::string_view topics);

// For each log, the position up to which a consumer has read.
using Cursor = std::map<GroupId, Position>;

// Appends the id of the event at `position` to `out`.
void append_id(GroupId group, Position position, std::string& out);
// Appends a number to a text that has `+=`.
void append_decimal(std::uint64_t number, auto& out) {
  std::array<char, 20> digits;
  out += std::string_view(digits.data(), std::to_chars(digits.begin(), digits.end(), number).ptr);
}
// Appends the text of a Cursor with any allocator. An empty cursor is written `0-0`.
void append_cursor(const auto& cursor, std::string& out) {
  if (cursor.empty()) out += "0-0";
  for (const auto& [group, position] : cursor) {
    if (group != cursor.begin()->first) out += ',';
    append_id(group, position, out);
  }
}
std::string to_text(const Cursor& cursor);
// Parses an id or a cursor. The error is for the user.
std::expected<Cursor, std::string> parse_cursor(std::string_view text);

}  // namespace starling::order
