// Bucket is the top twelve bits of a member's name hash, and is the same on every node.
//
// Buckets are the unit for assigning members to shards (core/state/bucket_map.h) and for comparing
// member tables (core/digest/digest_table.h).
#pragma once

#include <cstddef>
#include <cstdint>

#include "core/base/hash.h"

namespace starling {

enum class Bucket : std::uint16_t {};

inline constexpr std::uint32_t bucket_bits = 12;
inline constexpr std::size_t bucket_count = std::size_t{1} << bucket_bits;

constexpr Bucket bucket_of(NameHash hash) {
  return Bucket{static_cast<std::uint16_t>(to_number(hash) >> (64 - bucket_bits))};
}
constexpr std::uint32_t to_number(Bucket bucket) {
  return static_cast<std::uint32_t>(bucket);
}

}  // namespace starling
