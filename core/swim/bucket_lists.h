// BucketLists: indexes the rows of a member table by the bucket of their name hash.
//
// Nodes compare their tables bucket by bucket (core/digest), so a bucket's rows must be found
// without a full scan. Each bucket has a doubly linked list, which costs 8 bytes per row. Insertion
// and removal are O(1), even if an untrusted sender puts many names into one bucket. Owned by a
// MemberTable and used on its shard's thread.
#pragma once

#include <concepts>
#include <cstdint>
#include <span>

#include "core/base/arena.h"
#include "core/base/bucket_array.h"
#include "core/swim/slot.h"
#include "wire/base/check.h"

namespace starling {

class BucketLists {
 public:
  BucketLists(Arena& arena, std::uint32_t rows_max)
      : first_(arena, bucket_layout_for(rows_max)), links_(arena.make_zeroed<Links>(rows_max)) {}
  static std::size_t footprint(std::uint32_t rows_max) {
    Footprint sum;
    sum.add(BucketArray<std::uint32_t>::footprint(bucket_layout_for(rows_max)));
    sum.make_zeroed<Links>(rows_max);
    return sum.total();
  }

  // A row may be in at most one list. erase must be given the bucket that the row was inserted
  // into.
  void insert(Bucket bucket, Slot slot);
  void erase(Bucket bucket, Slot slot);
  // Prefetches the memory that insert writes.
  void prefetch(Bucket bucket) const {
    const std::uint32_t first = first_.get(to_number(bucket));
    if (first != 0) prefetch_to_write(&links_[first - 1]);
  }

  // Calls fn(Slot) once for each row in the `count` buckets starting at `first`. The order is
  // stable while the rows are unchanged. `fn` must not modify the lists.
  template <std::invocable<Slot> Fn>
  void for_each(Bucket first, std::size_t count, Fn&& fn) const {
    CHECK(to_number(first) + count <= bucket_count);
    for (std::size_t bucket = to_number(first); bucket < to_number(first) + count; ++bucket) {
      for (std::uint32_t row = first_.get(bucket); row != 0;) {
        const std::uint32_t next = links_[row - 1].next;  // the load overlaps with fn
        fn(Slot{row - 1});
        row = next;
      }
    }
  }

  static constexpr std::size_t row_bytes = 2 * sizeof(std::uint32_t);

 private:
  // Links hold slot + 1; 0 means none.
  struct Links {
    std::uint32_t next, previous;
  };

  BucketArray<std::uint32_t> first_;
  std::span<Links> links_;
};

}  // namespace starling
