// DigestTable: the checksum (wire/sync.h) of each of the 4096 buckets of a set.
//
// The checksums of several tables add up to those of their union, so each shard keeps its own. One
// thread modifies a table. Other threads may call the functions labeled "Any thread".
#pragma once

#include <atomic>

#include "core/base/bucket_array.h"
#include "core/digest/kernels.h"

namespace starling {

// Summary of a table. Equal roots imply equal entries, except with probability 2^-39.
struct Root {
  std::uint64_t sum = 0;
  std::uint32_t count = 0;
  friend bool operator==(const Root&, const Root&) = default;
};

class DigestTable {
 public:
  // Up to this SumsRequest::depth, each part consists of whole buckets.
  static constexpr std::uint8_t depth_max = bucket_bits / 4 - 1;

  DigestTable(Arena& arena, BucketLayout layout) : sums_(arena, layout) {}
  static std::size_t footprint(BucketLayout layout) {
    return BucketArray<std::uint64_t>::footprint(layout);
  }

  // Adds a term to the bucket of `key`. To remove a term, add its negation.
  void add(NameHash key, std::uint64_t term) {
    std::uint64_t& sum = sums_.edit(to_number(bucket_of(key)));
    // Each pairs with a relaxed load, in add_shared_parts() and root(). They guard no other data.
    std::atomic_ref(sum).store(sum + term, std::memory_order_relaxed);
    root_.store(root().sum + term, std::memory_order_relaxed);
  }
  void prefetch(NameHash key) const {
    if (!sums_.dense().empty()) prefetch_to_write(&sums_.dense()[to_number(bucket_of(key))]);
  }

  // Any thread.
  Root root() const {
    const std::uint64_t sum = root_.load(std::memory_order_relaxed);  // pairs with add()
    return {sum, entries_in(sum)};
  }
  // Adds the checksums of the parts of `request`, whose depth is at most depth_max, to `out`.
  void add_parts(const SumsRequest& request, RangeSums& out) const;
  // The same without vector loads, which are not atomic. Any thread, if the layout is dense.
  void add_shared_parts(const SumsRequest& request, RangeSums& out) const;

 private:
  const DigestKernels& kernels_ = fastest_digest_kernels();
  BucketArray<std::uint64_t> sums_;
  std::atomic<std::uint64_t> root_{0};
};

}  // namespace starling
