// Hashes of names and bytes: XXH3, inlined.
//
// Pure functions. Fast and well spread, but no defence against somebody who constructs collisions:
// whoever looks up by hash compares the bytes as well, and whoever stores by hash what strangers
// name takes the place from a HashKey.
#pragma once

#define XXH_INLINE_ALL
#include <xxhash.h>

#include <cstdint>
#include <string_view>

#include "wire/base/types.h"

namespace starling {

// XXH3 with 64 bits of a member's name. The same on every node, so buckets are cut from it.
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

// Places of names in a table that strangers fill. Anybody can make names with equal hashes, or with
// hashes that lie side by side; without the secret nobody can make names whose places do. Drawn at
// start, one for each table. A value.
class HashKey {
 public:
  explicit constexpr HashKey(std::uint64_t secret) : secret_(secret) {}

  // Names with equal hashes share it.
  std::uint64_t of(NameHash hash) const {
    const std::uint64_t number = to_number(hash);
    return XXH3_64bits_withSeed(&number, sizeof number, secret_);
  }
  // Names with equal hashes do not.
  std::uint64_t of(std::string_view name) const {
    return XXH3_64bits_withSeed(name.data(), name.size(), secret_);
  }

 private:
  std::uint64_t secret_;
};

}  // namespace starling
