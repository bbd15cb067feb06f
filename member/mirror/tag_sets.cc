#include "member/mirror/tag_sets.h"

#include "wire/base/check.h"
#include "wire/msgpack.h"

namespace starling::member {

std::string encode_tags(const Tags& tags) {
  constexpr std::size_t header_bytes_max = 5;
  std::size_t bytes_max = header_bytes_max;
  for (const auto& [key, value] : tags) {
    bytes_max += key.size() + value.size() + 2 * header_bytes_max;
  }
  std::string encoded(bytes_max, '\0');
  Writer out{std::as_writable_bytes(std::span(encoded))};
  msgpack::write_map_header(out, tags.size());
  for (const auto& [key, value] : tags) {
    msgpack::write_str(out, key);
    msgpack::write_str(out, value);
  }
  encoded.resize(out.size());
  return encoded;
}

Tags decode_tags(std::string_view encoded) {
  Reader in(as_bytes(encoded), "tags");
  Tags tags;
  for (std::uint64_t pairs = msgpack::read_map_header(in); pairs > 0 && in.ok(); --pairs) {
    const std::string_view key = msgpack::read_text(in);
    tags[std::string(key)] = msgpack::read_text(in);
  }
  CHECK(in.ok());
  return tags;
}

TagSets::Held& TagSets::take(std::string_view encoded) {
  auto at = sets_.find(encoded);
  if (at == sets_.end()) at = sets_.emplace(std::string(encoded), 0).first;
  ++at->second;
  return *at;
}

void TagSets::release(Held& set) {
  CHECK(set.second > 0);
  if (--set.second == 0) sets_.erase(sets_.find(set.first));
}

}  // namespace starling::member
