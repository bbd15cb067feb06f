// The CRC wrapper (type 12): CRC-32 (IEEE) over the inner message. protocol/memberlist section 4.3.
#pragma once

#include "wire/base/types.h"

namespace starling {

inline constexpr std::size_t crc_header_bytes = 5;

// CRC-32 as in zlib and Ethernet. Uses ISA-L if the build has it, else crc32_portable().
std::uint32_t crc32_ieee(Bytes bytes);
// The same checksum by table slicing (Kounavis and Berry, 2005), 16 bytes per step.
std::uint32_t crc32_portable(Bytes bytes);

// Verifies the checksum and returns the inner message. `message` must start with type byte 12 and
// needs at least 5 bytes.
Decoded<Bytes> strip_crc(Bytes message);
// Fills the 5 header bytes for `inner`, which follows them in the caller's buffer.
void fill_crc_header(std::span<std::byte, crc_header_bytes> header, Bytes inner);

}  // namespace starling
