// BucketMap assigns members to shards by the bucket of their name hash.
//
// Each node shuffles the assignment differently, so that a problem local to one shard does not
// affect the same members across the cluster. Immutable, and identical in all shards of a node.
#pragma once

#include <vector>

#include "core/base/bucket.h"
#include "core/base/rng.h"

namespace starling {

enum class ShardId : std::uint8_t {};

class BucketMap {
 public:
  // Distributes the buckets evenly over `shards` shards, in an order shuffled with `rng`.
  BucketMap(std::uint32_t shards, Rng& rng) : owners_(bucket_count) {
    for (std::size_t i = 0; i < bucket_count; ++i) {
      owners_[i] = ShardId{static_cast<std::uint8_t>(i % shards)};
    }
    rng.shuffle(std::span(owners_));
    if (shards == 1) owners_ = std::vector<ShardId>();
  }
  ShardId owner(NameHash hash) const { return owner(bucket_of(hash)); }
  ShardId owner(Bucket bucket) const {
    return owners_.empty() ? ShardId{} : owners_[to_number(bucket)];
  }

 private:
  std::vector<ShardId> owners_;  // empty with one shard
};

}  // namespace starling
