// NameIndex: from a member's name to its slot, in a table of fixed size.
//
// The problem: a lookup among a million members costs cache misses, so the first memory touched
// must decide nearly everything. The idea: open addressing in groups of 16 bytes, 14 tags (8 bits
// of the hash each, 0 = empty) compared at once, and a count of the entries that found this group
// full and went on to a later one. A lookup stops at the first group with a count of zero. Because
// deleting an entry lowers the counts on its way, there are no tombstones and lookups do not get
// slower with churn. Groups are at most 6/7 full on average.
//
// Strangers choose the names, and must not choose what a lookup costs. The place of a group comes
// from the name's hash by a secret. Names of one hash (anybody can make them) fill one group; who
// finds it full goes on from a group that the name itself picks, by the same secret.
//
// The index stores slot and name reference but does not compare names: the caller does. Owned by a
// MemberTable, used by its shard's thread.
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
  static constexpr std::uint32_t entries_per_group = 12;  // on average, of the 14 that fit

  struct Entry {
    Slot slot;
    SlabRef name;
  };
  // Exactly two cache lines, next to each other: a lookup touches one place.
  struct alignas(cache_line_bytes) Group {
    std::array<std::uint8_t, tags_per_group> tags;
    std::uint16_t overflowed;  // entries of earlier groups that lie behind this one
    std::array<Entry, tags_per_group> entries;
  };
  static_assert(sizeof(Group) == 2 * cache_line_bytes);
  static constexpr std::size_t entry_bytes_average = sizeof(Group) / entries_per_group + 1;

  NameIndex(Arena& arena, std::uint32_t entries_max, HashKey key);
  static std::size_t footprint(std::uint32_t entries_max);

  // The first entry with this tag for which same(Entry) holds; no_slot when there is none.
  template <std::predicate<const Entry&> Same>
  Slot find(NameHash hash, std::string_view name, Same&& same) const {
    for (Walk walk(*this, hash); walk.steps() <= groups_; walk.go_on(name)) {
      const Group& group = group_[walk.group()];
      for (std::uint32_t hits = matches(group, walk.tag()); hits != 0; hits &= hits - 1) {
        const Entry& entry = entry_at(group, hits);
        if (same(entry)) return entry.slot;
      }
      if (group.overflowed == 0) return no_slot;
    }
    return no_slot;
  }
  // How many groups a search reads for a name that is not here.
  std::uint32_t groups_read(NameHash hash, std::string_view name) const {
    Walk walk(*this, hash);
    while (group_[walk.group()].overflowed != 0 && walk.steps() <= groups_) walk.go_on(name);
    return walk.steps() + 1;
  }

  // The caller has made sure that the name is not here and that there is room.
  void insert(NameHash hash, std::string_view name, Entry entry);
  // The entry must be here.
  void erase(NameHash hash, std::string_view name, Slot slot);

  // Fetches what find reads first. For batches: hash all, prefetch all, then find.
  void prefetch(NameHash hash) const {
    const Group& group = group_[Walk(*this, hash).group()];
    __builtin_prefetch(&group);
    __builtin_prefetch(&group.entries.back());
  }
  // Fetches what prefetch could not know: calls fetch(Entry) for each entry with this tag.
  template <std::invocable<const Entry&> Fetch>
  void prefetch_matches(NameHash hash, Fetch&& fetch) const {
    const Walk walk(*this, hash);
    const Group& group = group_[walk.group()];
    for (std::uint32_t hits = matches(group, walk.tag()); hits != 0; hits &= hits - 1) {
      fetch(entry_at(group, hits));
    }
  }

  // Bit i is set when tag i of the group equals `tag`. Both do the same; the second runs anywhere.
  static std::uint32_t matches(const Group& group, std::uint8_t tag) {
#ifdef __SSE2__
    const __m128i tags = _mm_load_si128(reinterpret_cast<const __m128i*>(&group));
    // As a word: a byte may go through memory, and is then waited for.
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

  // Whether entries that belong there lie in other groups.
  bool overflowed(NameHash hash) const {
    return group_[Walk(*this, hash).group()].overflowed != 0;
  }

 private:
  static constexpr std::uint32_t all_tags = (1u << tags_per_group) - 1;

  // The groups in which an entry may be, in order: one by its hash, one by its name, those behind.
  class Walk {
   public:
    Walk(const NameIndex& index, NameHash hash) : index_(index) { go_to(index.key_.of(hash)); }
    void go_on(std::string_view name) {
      if (steps_++ == 0) return go_to(index_.key_.of(name));
      if (++group_ == index_.groups_) group_ = 0;
    }
    std::uint32_t group() const { return group_; }
    std::uint8_t tag() const { return tag_; }
    std::uint32_t steps() const { return steps_; }

   private:
    // The high half picks the group, the low byte is the tag.
    void go_to(std::uint64_t place) {
      const auto low = static_cast<std::uint8_t>(place);
      group_ = static_cast<std::uint32_t>(((place >> 32) * index_.groups_) >> 32);
      tag_ = low == 0 ? std::uint8_t{1} : low;
    }

    const NameIndex& index_;
    std::uint32_t group_ = 0;
    std::uint32_t steps_ = 0;
    std::uint8_t tag_ = 0;
  };

  // The entry of the lowest hit.
  static const Entry& entry_at(const Group& group, std::uint32_t hits) {
    return group.entries[static_cast<std::size_t>(std::countr_zero(hits))];
  }

  HashKey key_;
  std::uint64_t groups_;
  std::span<Group> group_;
};

}  // namespace starling
