// MetaStore: deduplicated, reference-counted storage for member metadata.
//
// Serf tags (a role, a data center, a version) are often identical for thousands of members.
// Separate copies would take more memory than the rest of a row. Each stored string has a reference
// count and is found by content in a fixed-size hash table. A bucket is one cache line with eight
// entries. A string whose bucket is full is stored anyway, but cannot be shared. A lookup therefore
// reads one bucket for any input, and in the worst case every member has its own copy. Owned by a
// MemberTable and used on its shard's thread.
#pragma once

#include <array>
#include <cstdint>
#include <span>

#include "core/base/arena.h"
#include "core/base/slab.h"
#include "wire/base/types.h"

namespace starling {

class MetaStore {
 public:
  // The size of the reference count, which is stored with each string in addition to the slab
  // header.
  static constexpr std::size_t count_bytes = sizeof(std::uint32_t);
  static constexpr std::size_t bytes_max = Slab::bytes_max - count_bytes;  // per string
  static constexpr std::size_t entries_per_bucket = 8;

  // The table has one entry per four members, so it can index distinct metadata for up to a quarter
  // of the members. `slab_bytes` is the total storage for strings.
  MetaStore(Arena& arena, std::uint32_t members_max, std::size_t slab_bytes);
  static std::size_t footprint(std::uint32_t members_max, std::size_t slab_bytes);
  // Returns the size of the slab block for metadata of this length.
  static std::size_t block_bytes(std::size_t bytes) {
    return Slab::block_bytes(count_bytes + bytes);
  }

  // Returns a new reference to these bytes, storing them if they are not found. Returns
  // SlabRef::none if they must be stored but are too long or the slab is full.
  SlabRef put(Bytes meta);
  // The result is valid until the last reference is released.
  Bytes get(SlabRef ref) const { return slab_.get(ref).subspan(count_bytes); }
  // Drops one reference, and frees the string if it was the last.
  void release(SlabRef ref);
  void prefetch(SlabRef ref) const { slab_.prefetch(ref); }

  // Starts to use the whole hash table; see compact_table_rows. The stored strings stay valid, but
  // later calls to put do not share them.
  void expand();

  // The number of strings in the hash table, which later calls to put can share.
  std::uint32_t shared_count() const { return shared_count_; }
  std::size_t slab_used_bytes() const { return slab_.used_bytes(); }

 private:
  struct Entry {
    std::uint32_t hash;
    SlabRef ref;  // SlabRef::none if the entry is free
  };
  struct alignas(cache_line_bytes) EntryBucket {
    std::array<Entry, entries_per_bucket> entries;
  };
  static_assert(sizeof(EntryBucket) == cache_line_bytes);

  std::span<Entry> bucket(std::uint64_t hash);
  std::uint32_t ref_count(SlabRef ref) const;
  void set_ref_count(SlabRef ref, std::uint32_t references);

  Slab slab_;
  std::span<EntryBucket> buckets_;
  std::size_t buckets_used_;
  std::uint32_t shared_count_ = 0;
};

}  // namespace starling
