// The trailer of a starling member's metadata, which announces its extension version and abilities.
//
// Serf ignores bytes after the tag map, and passes them on in gossip and in push/pulls. The codecs
// of Alive and NodeState add and remove the trailer, so other code never sees it, and it does not
// count toward the 512 bytes of tags. docs/protocol/starling.md has the format. Pure functions.
#pragma once

#include <array>

#include "wire/tags.h"

namespace starling {

// Members with different versions treat each other as Serf peers. Raise it with each incompatible
// change of a message that only starling peers exchange.
inline constexpr std::uint8_t extension_version = 3;

// The trailer has four bytes. Metadata that is no tag map needs up to ten more.
inline constexpr std::size_t wire_meta_bytes_max = meta_bytes_max + 14;
using WireMetaBuffer = std::array<std::byte, wire_meta_bytes_max>;

// Returns `meta` with a trailer, in `buffer`. Returns `meta` itself if `abilities` is 0, or if it
// exceeds meta_bytes_max.
Bytes add_trailer(Bytes meta, std::uint8_t abilities, WireMetaBuffer& buffer);
// Reduces `meta` to the member's own metadata, and returns its abilities, or 0 for a Serf peer. The
// trailer of another version stays, so that it is passed on, unless it exceeds meta_bytes_max.
std::uint8_t remove_trailer(Bytes& meta);

}  // namespace starling
