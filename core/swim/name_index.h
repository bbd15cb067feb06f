// NameIndex: a fixed-size hash table from a member's name to its slot.
//
// With a million members, cache misses dominate a lookup, so nearly every lookup must need only one
// memory access. The table uses open addressing over groups. A group's 16-byte header holds 14 tags
// (8 hash bits each, 0 = empty), which are compared at once, and an overflow count: the entries
// that found the group full and moved on. A lookup stops at the first group whose count is zero.
// Erasing an entry decrements the counts along its probe sequence, so there are no tombstones and
// churn does not slow lookups down. On average, groups are at most 4/7 full.
//
// Untrusted senders choose the names, so the table must resist hash flooding. The first group is
// selected by a keyed hash of the name hash. Names with equal hashes are easy to construct and fill
// that one group; the probe sequence then continues at a group selected by a keyed hash of the name
// itself.
//
// The index stores slots and name references; the caller compares the names. Owned by a MemberTable
// and used on its shard's thread.
#pragma once

#include <array>
#include <bit>
#include <concepts>
#include <cstdint>
#include <span>
#include <string_view>

#ifdef __SSE2__
#include <emmintrin.h>
#endif

#include "core/base/arena.h"
#include "core/base/hash.h"
#include "core/base/slab.h"
#include "core/swim/slot.h"
#include "wire/base/check.h"

namespace starling {

class NameIndex {
 public:
  static constexpr std::uint32_t tags_per_group = 14;
  // The average occupancy at full capacity. Under 1% of the entries then overflow. A lookup by hash
  // alone needs a slow search for those.
  static constexpr std::uint32_t entries_per_group = 8;

  struct Entry {
    Slot slot;
    SlabRef name;
  };
  // A group is exactly two adjacent cache lines, so a lookup reads one memory region.
  struct alignas(cache_line_bytes) Group {
    std::array<std::uint8_t, tags_per_group> tags;
    std::uint16_t overflowed;  // entries that probed past this group because it was full
    std::array<Entry, tags_per_group> entries;
  };
  static_assert(sizeof(Group) == 2 * cache_line_bytes);
  static constexpr std::size_t entry_bytes_average = sizeof(Group) / entries_per_group + 1;

  NameIndex(Arena& arena, std::uint32_t entries_max, HashKey key);
  static std::size_t footprint(std::uint32_t entries_max);

  // Returns the slot of the first entry that has a matching tag and satisfies `same`, or no_slot.
  template <std::predicate<const Entry&> Same>
  Slot find(NameHash hash, std::string_view name, Same&& same) const {
    for (ProbeSequence probe(*this, hash); probe.steps() <= groups_; probe.advance(name)) {
      const Group& group = group_[probe.group()];
      for (std::uint32_t hits = matches(group, probe.tag()); hits != 0; hits &= hits - 1) {
        const Entry& entry = entry_at(group, hits);
        if (same(entry)) return entry.slot;
      }
      if (group.overflowed == 0) return no_slot;
    }
    return no_slot;
  }
  // Returns the number of groups that an unsuccessful lookup of this name reads.
  std::uint32_t groups_read(NameHash hash, std::string_view name) const {
    ProbeSequence probe(*this, hash);
    while (group_[probe.group()].overflowed != 0 && probe.steps() <= groups_) probe.advance(name);
    return probe.steps() + 1;
  }

  // Requires that the name is absent and that the index is at most 50% above its capacity.
  void insert(NameHash hash, std::string_view name, Entry entry);
  // Requires that the entry is present.
  void erase(NameHash hash, std::string_view name, Slot slot);

  // Prefetches the group that find reads first. For batches: hash all, prefetch all, then find.
  void prefetch(NameHash hash) const {
    const Group& group = group_[ProbeSequence(*this, hash).group()];
    __builtin_prefetch(&group);
    __builtin_prefetch(&group.entries.back());
  }
  // The second prefetch stage: calls fetch(Entry) for each entry with a matching tag in the first
  // group.
  template <std::invocable<const Entry&> Fetch>
  void prefetch_matches(NameHash hash, Fetch&& fetch) const {
    const ProbeSequence probe(*this, hash);
    const Group& group = group_[probe.group()];
    for (std::uint32_t hits = matches(group, probe.tag()); hits != 0; hits &= hits - 1) {
      fetch(entry_at(group, hits));
    }
  }

  // Returns a mask with bit i set if the group's tag i equals `tag`. matches_portable is the
  // equivalent without SIMD.
  static std::uint32_t matches(const Group& group, std::uint8_t tag) {
#ifdef __SSE2__
    const __m128i tags = _mm_load_si128(reinterpret_cast<const __m128i*>(&group));
    // Broadcast a 32-bit word. A byte may be passed through memory, which stalls the load.
    const __m128i equal =
        _mm_cmpeq_epi8(tags, _mm_set1_epi32(static_cast<int>(tag * 0x0101'0101u)));
    return static_cast<std::uint32_t>(_mm_movemask_epi8(equal)) & all_tags;
#else
    return matches_portable(group, tag);
#endif
  }
  static std::uint32_t matches_portable(const Group& group, std::uint8_t tag) {
    std::uint32_t hits = 0;
    for (std::uint32_t i = 0; i < tags_per_group; ++i) {
      if (group.tags[i] == tag) hits |= 1u << i;
    }
    return hits;
  }

  // Returns true if entries have overflowed from this hash's first group into other groups.
  bool overflowed(NameHash hash) const {
    return group_[ProbeSequence(*this, hash).group()].overflowed != 0;
  }

 private:
  static constexpr std::uint32_t all_tags = (1u << tags_per_group) - 1;

  // The probe sequence: a group selected by the hash, one selected by the name, then linear
  // probing.
  class ProbeSequence {
   public:
    ProbeSequence(const NameIndex& index, NameHash hash) : index_(index) {
      jump_to(index.key_.of(hash));
    }
    void advance(std::string_view name) {
      if (steps_++ == 0) return jump_to(index_.key_.of(name));
      if (++group_ == index_.groups_) group_ = 0;
    }
    std::uint32_t group() const { return group_; }
    std::uint8_t tag() const { return tag_; }
    std::uint32_t steps() const { return steps_; }

   private:
    // The high 32 bits select the group, and the low byte is the tag.
    void jump_to(std::uint64_t keyed_hash) {
      const auto low = static_cast<std::uint8_t>(keyed_hash);
      group_ = static_cast<std::uint32_t>(((keyed_hash >> 32) * index_.groups_) >> 32);
      tag_ = low == 0 ? std::uint8_t{1} : low;
    }

    const NameIndex& index_;
    std::uint32_t group_ = 0;
    std::uint32_t steps_ = 0;
    std::uint8_t tag_ = 0;
  };

  // Returns the entry for the lowest set bit of `hits`.
  static const Entry& entry_at(const Group& group, std::uint32_t hits) {
    return group.entries[static_cast<std::size_t>(std::countr_zero(hits))];
  }

  HashKey key_;
  std::uint64_t groups_;
  std::span<Group> group_;
};

}  // namespace starling
