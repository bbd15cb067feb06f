// BucketMap assigns each shard a contiguous range of buckets, and thus of name hashes.
//
// Each node rotates the shards differently, so that a problem local to one shard does not affect
// the same members across the cluster. Immutable, and identical in all shards of a node.
#pragma once

#include "core/base/bucket.h"
#include "core/base/rng.h"
#include "wire/sync.h"

namespace starling {

enum class ShardId : std::uint8_t {};

class BucketMap {
 public:
  BucketMap(std::uint32_t shards, Rng& rng) : shards_(shards), rotation_(rng.below(shards)) {}

  ShardId owner(NameHash hash) const {
    const std::uint32_t shard = (to_number(bucket_of(hash)) * shards_ >> bucket_bits) + rotation_;
    return ShardId{static_cast<std::uint8_t>(shard < shards_ ? shard : shard - shards_)};
  }
  KeyRange keys_of(ShardId shard) const {
    const std::uint64_t index = (static_cast<std::uint32_t>(shard) + shards_ - rotation_) % shards_;
    return {first_key(index), first_key(index + 1) - 1};
  }

 private:
  // Wraps to 0 after the last range.
  std::uint64_t first_key(std::uint64_t index) const {
    return (index * bucket_count + shards_ - 1) / shards_ << (64 - bucket_bits);
  }

  std::uint32_t shards_, rotation_;
};

}  // namespace starling
