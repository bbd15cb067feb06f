// Member metadata: either a bare role, or byte ff followed by a map of tags.
//
// See protocol/serf section 2. Decoding returns views into the input and does not allocate. Usable
// from any thread.
#pragma once

#include <span>
#include <string_view>

#include "wire/msgpack.h"

namespace starling {

// memberlist rejects longer metadata (protocol/memberlist section 8).
inline constexpr std::size_t meta_bytes_max = 512;

// One tag, or one entry of any string-to-string map.
struct Tag {
  std::string_view key;
  std::string_view value;
};

// A lazily decoded msgpack map of strings. `raw` holds the pairs without the map header.
class TagMap {
 public:
  TagMap() = default;
  TagMap(Bytes raw, std::size_t count) : raw_(raw), count_(count) {}
  // Returns the announced count. Only for_each() validates the pairs.
  std::size_t size() const { return count_; }
  // Calls on_tag(Tag) for each pair, in wire order. Returns false if the map is malformed. The
  // pairs before the error are still delivered, as in Go.
  template <class OnTag>
  bool for_each(OnTag&& on_tag) const {
    Reader in(raw_, "tags");
    for (std::size_t i = 0; i < count_; ++i) {
      Tag tag;
      tag.key = msgpack::read_key(in);
      tag.value = msgpack::read_text(in);
      if (!in.ok()) return false;
      on_tag(tag);
    }
    return true;
  }

 private:
  Bytes raw_;
  std::size_t count_ = 0;
};

// Consumes and validates a map of strings. Errors are recorded in `in`.
TagMap read_tag_map(Reader& in);
void write_tag_map(std::span<const Tag> tags, Writer& out);

// Decoded metadata: the tags, or the bare role that Serf protocol 2 uses.
struct Meta {
  TagMap tags;            // valid unless bare_role
  std::string_view role;  // valid if bare_role
  bool bare_role = false;
};
// Fails only if byte ff is not followed by a map header. TagMap::for_each() validates the pairs.
Decoded<Meta> decode_meta(Bytes meta);
// Writes byte ff and the tags in the given order. The caller must check out.ok() and
// meta_bytes_max.
void encode_meta(std::span<const Tag> tags, Writer& out);

// Calls on_tag(Tag) for every tag; a bare role is delivered as the tag "role". Returns false if the
// metadata is malformed. The tags before the error are still delivered.
template <class OnTag>
bool for_each_tag(Bytes meta, OnTag&& on_tag) {
  const auto decoded = decode_meta(meta);
  if (!decoded) return false;
  if (!decoded->bare_role) return decoded->tags.for_each(on_tag);
  on_tag(Tag{"role", decoded->role});
  return true;
}

}  // namespace starling
