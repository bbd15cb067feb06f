#include "wire/crc.h"

#ifdef STARLING_ISAL
#include <isa-l/crc.h>
#endif

#include <array>

#include "wire/base/bytes.h"
#include "wire/messages.h"

namespace starling {
namespace {

constexpr std::uint32_t crc_polynomial = 0xedb88320;  // bit-reversed
constexpr std::size_t crc_slices = 16;

// crc_tables[n][b] is the remainder of the byte b followed by n zero bytes.
constexpr auto crc_tables = [] {
  std::array<std::array<std::uint32_t, 256>, crc_slices> tables{};
  for (std::uint32_t byte = 0; byte < 256; ++byte) {
    std::uint32_t crc = byte;
    for (auto& table : tables) {
      for (int bit = 0; bit < 8; ++bit) crc = (crc >> 1) ^ ((crc & 1) * crc_polynomial);
      table[byte] = crc;
    }
  }
  return tables;
}();

// Advances `crc` over `count` bytes with independent table lookups.
template <std::size_t count>
std::uint32_t advance_crc(std::uint32_t crc, Bytes bytes) {
  std::uint32_t next = 0;
#pragma GCC unroll 16
  for (std::size_t i = 0; i < count; ++i) {
    next ^= crc_tables[count - 1 - i][(crc & 0xff) ^ std::to_integer<std::uint32_t>(bytes[i])];
    crc >>= 8;
  }
  return next ^ crc;
}

}  // namespace

std::uint32_t crc32_portable(Bytes bytes) {
  std::uint32_t crc = 0xffffffff;
  for (; bytes.size() >= crc_slices; bytes = bytes.subspan(crc_slices)) {
    crc = advance_crc<crc_slices>(crc, bytes);
  }
  for (; bytes.size() >= 4; bytes = bytes.subspan(4)) crc = advance_crc<4>(crc, bytes);
  for (; !bytes.empty(); bytes = bytes.subspan(1)) crc = advance_crc<1>(crc, bytes);
  return ~crc;
}

std::uint32_t crc32_ieee(Bytes bytes) {
#ifdef STARLING_ISAL
  return crc32_gzip_refl(0, reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size());
#else
  return crc32_portable(bytes);
#endif
}

Decoded<Bytes> strip_crc(Bytes message) {
  Reader in(message, "crc");
  in.skip(1);
  const std::uint32_t announced = in.u32();
  if (!in.ok()) return std::unexpected(in.error());
  if (crc32_ieee(in.rest()) != announced) in.fail_at(WireFault::mismatch, 1);
  if (!in.ok()) return std::unexpected(in.error());
  return in.rest();
}

void fill_crc_header(std::span<std::byte, crc_header_bytes> header, Bytes inner) {
  Writer out(header);
  out.u8(static_cast<std::uint8_t>(MessageType::has_crc));
  out.u32(crc32_ieee(inner));
}

}  // namespace starling
