// Variable-length integers (unsigned LEB128): seven bits per byte, least significant first. The top
// bit is set if another byte follows.
#pragma once

#include "wire/base/bytes.h"

namespace starling {

// Ten bytes hold 64 bits.
inline constexpr std::size_t varint_bytes_max = 10;

void put_varint(std::uint64_t value, auto& out) {
  while (value >= 0x80) {
    out.u8(static_cast<std::uint8_t>(value | 0x80));
    value >>= 7;
  }
  out.u8(static_cast<std::uint8_t>(value));
}

// Fails with truncated, with out_of_range above 64 bits, or with malformed for an overlong
// encoding.
inline std::uint64_t read_varint(Reader& in) {
  const std::size_t start = in.offset();
  std::uint64_t value = 0;
  for (std::uint32_t shift = 0; shift < 7 * varint_bytes_max; shift += 7) {
    const std::uint8_t byte = in.u8();
    if (!in.ok()) return 0;
    if (shift == 63 && byte > 1) break;
    value |= static_cast<std::uint64_t>(byte & 0x7f) << shift;
    if ((byte & 0x80) != 0) continue;
    if (byte == 0 && shift > 0) {
      in.fail_at(WireFault::malformed, start);
      return 0;
    }
    return value;
  }
  in.fail_at(WireFault::out_of_range, start);
  return 0;
}

// Write and read bytes after their number. Reading fails with too_large above `bytes_max`.
void put_sized(Bytes bytes, auto& out) {
  put_varint(bytes.size(), out);
  out.put(bytes);
}
inline Bytes read_sized(Reader& in, std::size_t bytes_max) {
  const std::uint64_t size = read_varint(in);
  if (size > bytes_max) in.fail(WireFault::too_large);
  return in.take(size);
}

}  // namespace starling
