// RingIndex: the rows of a member table by priority and by position on the ring of name hashes.
//
// It lets successors.h find a few nodes among a million hosted members. A change to a row only sets
// a bit, and update() moves the marked rows later, in batches. Until then an entry may refer to a
// released or reused slot. Owned by one shard and used on its thread.
#pragma once

#include <bit>
#include <concepts>
#include <cstdint>
#include <span>

#include "core/state/walks.h"
#include "core/swim/member_table.h"

namespace starling {

// The order in which successors get the rows of the heartbeat table.
enum class RingPriority : std::uint8_t {
  observer,      // the first member of a starling node
  timed_node,    // another node, such as a Serf peer, with a detection time
  node,          // the same without a detection time
  timed_hosted,  // a hosted member with a detection time
  none,          // not in the index
};

class RingIndex {
 public:
  // The ring is divided into 2^arc_bits equal arcs. Each arc has one list per priority.
  static constexpr unsigned arc_bits = bucket_bits - 2;
  static_assert(static_cast<unsigned>(RingPriority::none) << arc_bits <= bucket_count);

  RingIndex(Arena& arena, std::uint32_t members_max)
      : lists_(arena, members_max),
        list_of_(arena.make_zeroed<std::uint16_t>(members_max)),
        marks_(arena.make_zeroed<std::uint64_t>(members_max / 64 + 1)) {}
  static std::size_t footprint(std::uint32_t members_max) {
    Footprint sum;
    sum.add(BucketLists::footprint(members_max));
    sum.make_zeroed<std::uint16_t>(members_max);
    sum.make_zeroed<std::uint64_t>(members_max / 64 + 1);
    return sum.total();
  }

  // Records that the row's priority may have changed.
  void mark(Slot slot) { marks_[index_of(slot) / 64] |= std::uint64_t{1} << index_of(slot) % 64; }
  // Continues a pass over the marked rows, and returns true if the pass is complete. `priority_of`
  // must return RingPriority::none for a free slot.
  template <std::invocable<Slot> PriorityOf>
  bool update(const MemberTable& members, Slice& slice, const PriorityOf& priority_of) {
    for (; next_word_ < marks_.size(); ++next_word_) {
      if (!slice.take(row_cost::skip)) return false;
      for (std::uint64_t& word = marks_[next_word_]; word != 0; word &= word - 1) {
        slice.charge(row_cost::update);
        const Slot slot{next_word_ * 64 + static_cast<std::uint32_t>(std::countr_zero(word))};
        move(members, slot, priority_of(slot));
      }
    }
    next_word_ = 0;
    return true;
  }

  bool contains(Slot slot) const { return list_of_[index_of(slot)] != 0; }
  // Calls fn(Slot) for each row of one priority in one arc. `fn` may call mark().
  template <std::invocable<Slot> Fn>
  void for_each(RingPriority priority, std::uint64_t arc, Fn&& fn) const {
    lists_.for_each(static_cast<Bucket>(list_number(priority, arc)), 1, fn);
  }

 private:
  static std::uint64_t list_number(RingPriority priority, std::uint64_t arc) {
    return static_cast<std::uint64_t>(priority) << arc_bits | arc;
  }
  void move(const MemberTable& members, Slot slot, RingPriority priority) {
    const std::uint64_t wanted =
        priority == RingPriority::none
            ? 0
            : 1 + list_number(priority, to_number(members.hash(slot)) >> (64 - arc_bits));
    std::uint16_t& stored = list_of_[index_of(slot)];
    if (stored == wanted) return;
    if (stored != 0) lists_.erase(static_cast<Bucket>(stored - 1), slot);
    if (wanted != 0) lists_.insert(static_cast<Bucket>(wanted - 1), slot);
    stored = static_cast<std::uint16_t>(wanted);
  }

  BucketLists lists_;
  std::span<std::uint16_t> list_of_;  // list number + 1, by slot; 0 means none
  std::span<std::uint64_t> marks_;    // one bit per slot
  std::uint32_t next_word_ = 0;       // position of the current pass in marks_
};

}  // namespace starling
