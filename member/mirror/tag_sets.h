// Stores each distinct set of tags once, encoded and reference-counted, for the MembersMirror.
//
// Large clusters have few kinds of members, so most rows share their tags. The encoding is that of
// RPC responses, so a response only copies the bytes. Owned by the mirror; control thread only.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "core/base/hash.h"
#include "member/mirror/info.h"

namespace starling::member {

// Returns a msgpack map in the RPC encoding, sorted by key.
std::string encode_tags(const Tags& tags);
// Decodes the output of encode_tags.
Tags decode_tags(std::string_view encoded);

class TagSets {
 public:
  explicit TagSets(HashKey key) : sets_(0, Hash{key}) {}

  // An interned set. Its address and encoded() remain valid while it is held.
  using Held = std::pair<const std::string, std::uint32_t>;
  static std::string_view encoded(const Held& set) { return set.first; }

  // Each take() must be paired with one release().
  Held& take(std::string_view encoded);
  void release(Held& set);
  std::size_t size() const { return sets_.size(); }

 private:
  struct Hash {
    using is_transparent = void;
    std::size_t operator()(std::string_view text) const {
      return static_cast<std::size_t>(key.of(text));
    }
    HashKey key;
  };
  std::unordered_map<std::string, std::uint32_t, Hash, std::equal_to<>> sets_;  // reference counts
};

}  // namespace starling::member
