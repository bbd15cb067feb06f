// CoordinateCache: an LRU cache of the coordinates of recently probed peers, keyed by name hash.
//
// A coordinate and its latency filter are larger than a member's whole row, so a large cluster
// keeps only the most recently probed peers. Names are not stored. An attacker that constructs a
// 64-bit hash collision can only cause a wrong estimate. Owned by shard 0 and called on its thread.
// Memory comes from the arena and is untouched until used. Every call is O(1).
#pragma once

#include <span>

#include "core/base/arena.h"
#include "core/base/hash.h"
#include "core/serf/coordinate.h"

namespace starling {

class CoordinateCache {
 public:
  struct Entry {
    Coordinate coordinate;
    LatencyFilter filter;
  };

  // `entries_max` must be positive. `key` makes hash table positions unpredictable to peers.
  CoordinateCache(Arena& arena, std::uint32_t entries_max, HashKey key);
  static std::size_t footprint(std::uint32_t entries_max);

  // Returns nullptr if there is no entry. The pointer is valid until the next touch() or forget().
  const Entry* find(NameHash hash) const;
  // Finds or creates the entry and marks it as most recently used. A new entry has an empty filter.
  Entry& touch(NameHash hash);
  void forget(NameHash hash);

  std::uint32_t size() const { return size_; }

 private:
  // Cache slots are numbered from 1; 0 means none.
  using Number = std::uint32_t;
  struct CacheSlot {
    NameHash hash;
    Entry entry;
    Number older, newer;  // LRU list; in a free slot, `older` is the next free slot
  };

  CacheSlot& at(Number number) { return slots_[number - 1]; }
  const CacheSlot& at(Number number) const { return slots_[number - 1]; }
  std::size_t home(NameHash hash) const {
    return static_cast<std::size_t>(key_.of(hash)) & (index_.size() - 1);
  }
  // Returns the position of `hash` in index_, or the empty position where it would be inserted.
  std::size_t position_of(NameHash hash) const;
  void erase_position(std::size_t hole);
  void unlink(Number number);
  void link_newest(Number number);

  HashKey key_;
  std::span<CacheSlot> slots_;
  std::span<Number> index_;  // open addressing, at most half full
  Number oldest_ = 0, newest_ = 0, free_ = 0;
  std::uint32_t touched_ = 0;  // slots that have ever been used
  std::uint32_t size_ = 0;
};

}  // namespace starling
