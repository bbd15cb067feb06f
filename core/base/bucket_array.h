// BucketArray holds one integer per bucket, initially zero.
//
// Names hash evenly, so even a few rows touch every page of a plain array. The array of a small
// table is therefore sparse: a chained hash table, to which a bucket is appended at its first
// write. It has space for all buckets, and a chain has at most 16 entries. Only a dense array may
// be read by another thread, through std::atomic_ref.
#pragma once

#include <concepts>
#include <cstdint>
#include <span>

#include "core/base/arena.h"
#include "core/base/bucket.h"

namespace starling {

enum class BucketLayout : bool { dense, sparse };

// Returns the layout for a table of up to `rows_max` rows.
constexpr BucketLayout bucket_layout_for(std::uint32_t rows_max) {
  return rows_max <= 512 ? BucketLayout::sparse : BucketLayout::dense;
}

template <std::unsigned_integral T>
class BucketArray {
 public:
  BucketArray(Arena& arena, BucketLayout layout) {
    if (layout == BucketLayout::dense) {
      dense_ = arena.make<T>(bucket_count);
    } else {
      sparse_ = arena.make<Sparse>(1).data();
    }
  }
  static std::size_t footprint(BucketLayout layout) {
    return round_up(layout == BucketLayout::dense ? sizeof(T) * bucket_count : sizeof(Sparse),
                    cache_line_bytes);
  }

  // `bucket` must be below bucket_count. A reference stays valid for the life of the arena.
  T get(std::size_t bucket) const {
    return sparse_ == nullptr ? dense_[bucket] : sparse_->entries[find(bucket)].value;
  }
  T& edit(std::size_t bucket) { return sparse_ == nullptr ? dense_[bucket] : find_or_add(bucket); }
  // Returns all values in bucket order, or an empty span if the array is sparse.
  std::span<T> dense() const { return dense_; }

 private:
  static constexpr std::size_t chains = 256;
  struct Entry {
    T value;
    std::uint16_t bucket, next;
  };
  struct Sparse {
    std::uint16_t size;
    std::uint16_t first[chains];
    Entry entries[1 + bucket_count];  // entry 0 ends each chain, and its value stays zero
  };

  std::uint16_t find(std::size_t bucket) const {
    std::uint16_t at = sparse_->first[bucket % chains];
    while (at != 0 && sparse_->entries[at].bucket != bucket) at = sparse_->entries[at].next;
    return at;
  }
  [[gnu::noinline]] T& find_or_add(std::size_t bucket) {
    std::uint16_t at = find(bucket);
    if (at == 0) {
      at = ++sparse_->size;
      std::uint16_t& first = sparse_->first[bucket % chains];
      sparse_->entries[at] = {0, static_cast<std::uint16_t>(bucket), first};
      first = at;
    }
    return sparse_->entries[at].value;
  }

  std::span<T> dense_;
  Sparse* sparse_ = nullptr;
};

}  // namespace starling
