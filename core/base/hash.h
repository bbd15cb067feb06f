// Inlined XXH3 hashes of names and bytes.
//
// XXH3 is fast and well distributed, but does not resist crafted collisions. A lookup by hash must
// also compare the bytes. A table that stores names from untrusted senders must derive its indexes
// with a HashKey.
#pragma once

#define XXH_INLINE_ALL
#include <xxhash.h>

#include <cstdint>
#include <string_view>

#include "wire/base/types.h"

namespace starling {

// The 64-bit XXH3 of a member's name. It is the same on every node, so buckets are derived from it.
enum class NameHash : std::uint64_t {};

constexpr std::uint64_t to_number(NameHash hash) {
  return static_cast<std::uint64_t>(hash);
}

inline NameHash hash_name(std::string_view name) {
  return NameHash{XXH3_64bits(name.data(), name.size())};
}

inline std::uint64_t hash_bytes(Bytes bytes, std::uint64_t seed) {
  return XXH3_64bits_withSeed(bytes.data(), bytes.size(), seed);
}

// A secret seed for hash tables that untrusted senders can fill. An attacker can craft names with
// equal or adjacent hashes, but cannot predict table indexes without the secret. Each table gets
// its key at startup.
class HashKey {
 public:
  explicit constexpr HashKey(std::uint64_t secret) : secret_(secret) {}

  // Rehashes a NameHash with the secret. Names with equal NameHash values get the same result.
  std::uint64_t of(NameHash hash) const {
    const std::uint64_t number = to_number(hash);
    return XXH3_64bits_withSeed(&number, sizeof number, secret_);
  }
  // Hashes the name itself, so names with equal NameHash values get independent results.
  std::uint64_t of(std::string_view name) const {
    return XXH3_64bits_withSeed(name.data(), name.size(), secret_);
  }

 private:
  std::uint64_t secret_;
};

}  // namespace starling
