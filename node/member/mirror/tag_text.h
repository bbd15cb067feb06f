// Converts tags from their command-line form and to the engine's metadata.
#pragma once

#include <expected>
#include <optional>
#include <string>
#include <vector>

#include "node/member/mirror/info.h"

namespace starling::member {

// Splits each "k=v" at the first '='. The error is Serf's "Invalid tag: 'x'".
std::expected<Tags, std::string> parse_tags(const std::vector<std::string>& pairs);

// Returns the metadata that a member with Serf protocol version `protocol` advertises. The error is
// "Encoded length of tags exceeds limit of 512 bytes".
std::expected<std::string, std::string> metadata_of(const Tags& tags, std::uint8_t protocol);

// Returns the value of `key` in MemberView::tags.
std::optional<std::string_view> find_tag(std::string_view tags, std::string_view key);

}  // namespace starling::member
