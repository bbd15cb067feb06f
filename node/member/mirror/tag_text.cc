#include "node/member/mirror/tag_text.h"

#include <array>

#include "core/serf/tags.h"
#include "wire/msgpack.h"

namespace starling::member {

std::expected<Tags, std::string> parse_tags(const std::vector<std::string>& pairs) {
  Tags tags;
  for (const std::string& pair : pairs) {
    const std::size_t equals = pair.find('=');
    if (equals == std::string::npos || equals == 0) {
      return std::unexpected("Invalid tag: '" + pair + "'");
    }
    tags[pair.substr(0, equals)] = pair.substr(equals + 1);
  }
  return tags;
}

std::expected<std::string, std::string> metadata_of(const Tags& tags, std::uint8_t protocol) {
  std::vector<Tag> views;
  for (const auto& [key, value] : tags) views.push_back({key, value});
  std::array<std::byte, meta_bytes_max> buffer;
  const auto meta = write_tags(views, protocol, buffer);
  if (!meta) return std::unexpected(std::string(to_text(meta.error())));
  return std::string(as_text(*meta));
}

std::optional<std::string_view> find_tag(std::string_view tags, std::string_view key) {
  Reader in(as_bytes(tags), "tags");
  for (std::uint64_t pairs = msgpack::read_map_header(in); pairs > 0 && in.ok(); --pairs) {
    const bool found = msgpack::read_text(in) == key;
    const std::string_view value = msgpack::read_text(in);
    if (found && in.ok()) return value;
  }
  return std::nullopt;
}

}  // namespace starling::member
