// Encodes a member's tags as memberlist metadata.
//
// protocol/serf section 2. From Serf protocol 3 on, metadata is a map of tags. Protocol 2 carries
// only the raw role. Stateless and uses the caller's memory; any thread.
#pragma once

#include <expected>
#include <span>
#include <string_view>

#include "wire/serf_messages.h"

namespace starling {

enum class TagsError : std::uint8_t { too_long };
// Returns the error message for the user.
std::string_view to_text(TagsError error);

// Encodes `tags` into `out` as a node of Serf protocol `protocol` advertises them, and returns the
// part written. Sorts `tags` by key in place, so equal tags give equal bytes. Keys must differ.
std::expected<Bytes, TagsError> write_tags(std::span<Tag> tags, std::uint8_t protocol,
                                           std::span<std::byte, meta_bytes_max> out);

}  // namespace starling
