#include "agent/dns/codec.h"

#include <algorithm>

#include "agent/base/member_names.h"
#include "member/base/go_text.h"

namespace starling::agent {
namespace {

constexpr std::size_t label_bytes_max = 63;

}  // namespace

std::uint8_t DnsReader::u8() {
  if (at_ >= packet_.size()) ok_ = false;
  return ok_ ? std::to_integer<std::uint8_t>(packet_[at_++]) : std::uint8_t{0};
}

std::uint16_t DnsReader::u16() {
  const unsigned high = u8();
  return static_cast<std::uint16_t>(high << 8 | u8());
}

void DnsReader::skip(std::size_t bytes) {
  if (packet_.size() - at_ < bytes) ok_ = false;
  if (ok_) at_ += bytes;
}

Bytes DnsReader::bytes(std::size_t count) {
  const std::size_t from = at_;
  skip(count);
  return ok_ ? packet_.subspan(from, count) : Bytes{};
}

std::string DnsReader::fail() {
  ok_ = false;
  return {};
}

// Compression pointers must point backward, so the loop always terminates.
std::string DnsReader::name_as_written() {
  std::string text;
  std::size_t end = 0;  // offset after the first pointer; 0: no pointer yet
  std::size_t lowest = at_;
  for (;;) {
    const unsigned length = u8();
    if (!ok_) return {};
    if (length == 0) break;
    if (length >= 0xc0) {
      const std::size_t to = (length & 0x3f) << 8 | u8();
      if (end == 0) end = at_;
      if (!ok_ || to >= lowest) return fail();
      lowest = to;
      at_ = to;
      continue;
    }
    if (length > label_bytes_max) return fail();
    const Bytes label = bytes(length);
    if (text.size() + label.size() + 1 > dns_name_bytes_max) return fail();
    if (!text.empty()) text += '.';
    text += as_text(label);
  }
  if (end != 0) at_ = end;
  return text;
}

std::string DnsReader::name() {
  return to_lower(name_as_written());
}

void DnsWriter::u16(unsigned value) {
  u8(value >> 8);
  u8(value & 0xff);
}

void DnsWriter::u32(std::uint32_t value) {
  u16(value >> 16);
  u16(value & 0xffff);
}

void DnsWriter::text(std::string_view value) {
  raw(as_bytes(value));
}

void DnsWriter::name(std::string_view value, std::optional<std::size_t> pointer) {
  if (value.size() + 2 > dns_name_bytes_max) ok = false;
  while (!value.empty()) {
    const std::string_view label = value.substr(0, value.find('.'));
    if (label.empty() || label.size() > label_bytes_max) ok = false;
    u8(static_cast<unsigned>(label.size()));
    text(label);
    value.remove_prefix(std::min(label.size() + 1, value.size()));
  }
  if (pointer) {
    u16(0xc000U | static_cast<unsigned>(*pointer));
  } else {
    u8(0);
  }
}

void DnsWriter::header(std::uint16_t id, unsigned flags, unsigned questions, unsigned answers) {
  u16(id);
  u16(flags);
  u16(questions);
  u16(answers);
  u32(0);
}

void DnsWriter::begin_data(DnsType type, std::uint32_t ttl_seconds) {
  u16(static_cast<unsigned>(type));
  u16(dns_class_in);
  u32(ttl_seconds);
  u16(0);
  data_ = bytes.size();
}

void DnsWriter::set_u16(std::size_t at, unsigned value) {
  bytes[at] = static_cast<std::byte>(value >> 8);
  bytes[at + 1] = static_cast<std::byte>(value & 0xff);
}

}  // namespace starling::agent
