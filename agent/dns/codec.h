// Reads and writes the elements of DNS messages: integers, names and records. RFC 1035.
//
// Shared by mDNS (message.h) and service discovery (agent/discovery). Performs no I/O. Names are
// limited to 255 bytes and labels to 63. Compression pointers must point backward.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "wire/base/types.h"

namespace starling::agent {

enum class DnsType : std::uint16_t {
  a = 1,
  soa = 6,
  ptr = 12,
  txt = 16,
  aaaa = 28,
  srv = 33,
  opt = 41,  // the EDNS pseudo-record
  any = 255,
};
inline constexpr std::uint16_t dns_class_in = 1;
inline constexpr std::size_t dns_name_bytes_max = 255;

// After the first error, ok() is false and all reads return empty values.
class DnsReader {
 public:
  explicit DnsReader(Bytes packet) : packet_(packet) {}

  bool ok() const { return ok_; }
  std::size_t at() const { return at_; }
  std::uint8_t u8();
  std::uint16_t u16();
  void skip(std::size_t bytes);
  Bytes bytes(std::size_t count);
  // Reads a dotted name without a trailing dot, in its original case.
  std::string name_as_written();
  std::string name();  // in lower case

 private:
  std::string fail();
  Bytes packet_;
  std::size_t at_ = 0;
  bool ok_ = true;
};

// Appends to a growing buffer. `ok` becomes false if a name exceeds the limits.
class DnsWriter {
 public:
  std::vector<std::byte> bytes;
  bool ok = true;

  void u8(unsigned value) { bytes.push_back(static_cast<std::byte>(value)); }
  void u16(unsigned value);
  void u32(std::uint32_t value);
  void text(std::string_view value);
  void raw(Bytes value) { bytes.insert(bytes.end(), value.begin(), value.end()); }
  // Writes the labels of `value`. Ends the name with a compression pointer to the offset `pointer`
  // if given, and otherwise with a zero byte.
  void name(std::string_view value, std::optional<std::size_t> pointer = std::nullopt);
  void header(std::uint16_t id, unsigned flags, unsigned questions, unsigned answers);
  // Writes the fields between a record's name and its data. After the data, call end_data() to fill
  // in the data length.
  void begin_data(DnsType type, std::uint32_t ttl_seconds);
  void end_data() { set_u16(data_ - 2, static_cast<unsigned>(bytes.size() - data_)); }
  void set_u16(std::size_t at, unsigned value);

 private:
  std::size_t data_ = 0;
};

}  // namespace starling::agent
