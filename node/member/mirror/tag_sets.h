// Stores each distinct set of tags once, encoded and reference-counted, for the MembersMirror.
//
// Large clusters have few kinds of members, so most rows share their tags. The encoding is that of
// RPC responses, so a response only copies the bytes. Owned by the mirror; control thread only.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/base/hash.h"
#include "node/member/mirror/info.h"

namespace starling::member {

// Returns a msgpack map in the RPC encoding, sorted by key.
std::string encode_tags(const Tags& tags);
// Decodes the output of encode_tags.
Tags decode_tags(std::string_view encoded);

class TagSets {
 public:
  explicit TagSets(HashKey key) : key_(key) {}
  ~TagSets();
  TagSets(const TagSets&) = delete;
  TagSets& operator=(const TagSets&) = delete;

  // An interned set. Its address and encoded() remain valid while it is held.
  struct Held {
    Held* next;  // in its bucket
    std::uint32_t references;
    std::uint32_t bytes;  // of the encoding, which follows in the same allocation
  };
  static std::string_view encoded(const Held& set) {
    return {reinterpret_cast<const char*>(&set + 1), set.bytes};
  }

  // Each take() must be paired with one release().
  Held& take(std::string_view encoded);
  void release(Held& set);
  std::size_t size() const { return size_; }

 private:
  Held*& bucket_of(std::string_view encoded);
  void link(Held& set);
  void add_bucket();

  const HashKey key_;
  // Linear hashing (Litwin, 1980). Rehashing a million sets at once blocks the thread for 100 ms.
  std::vector<Held*> buckets_{nullptr};
  std::size_t size_ = 0;
};

}  // namespace starling::member
