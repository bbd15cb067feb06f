// Fragments of a direct message (wire/direct_message.h) that exceeds the sender's packet size.
//
// The engine sends each half as a direct message of its own: kind u8, id u32, data. The id is a
// hash of the whole message. node/member/direct/reassembly.h joins the halves.
#pragma once

#include <cstddef>
#include <cstdint>

namespace starling {

// These values share their number space with DirectMessageKind.
inline constexpr std::uint8_t first_fragment_kind = 254, second_fragment_kind = 255;
inline constexpr std::size_t fragment_header_bytes = 5;

}  // namespace starling
