// RecentTargets: the most recent gossip targets, in least-recently-used order.
//
// memberlist picks the targets of each gossip round independently, so in a small cluster the second
// round often repeats the first. With six members that each send an update four times, about one
// update in 300 misses a member. Preferring other targets reaches more members with the same number
// of packets. Beyond a few dozen members it makes no difference. Owned by one shard and used on its
// thread.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <span>

#include "core/swim/slot.h"

namespace starling {

class RecentTargets {
 public:
  static constexpr std::size_t slots_max = 16;

  // Forgets all but the last `count` targets.
  void keep(std::size_t count) { count_ = std::min({count_, count, slots_max}); }
  // Makes `slot` the most recent target, moving it if it is already present.
  void add(Slot slot) {
    for (std::size_t back = 0; back < count_; ++back) {
      if (at(back) != slot) continue;
      for (; back > 0; --back) slots_[ring_index(back)] = at(back - 1);
      slots_[last_] = slot;
      return;
    }
    last_ = (last_ + 1) % slots_max;
    slots_[last_] = slot;
    count_ = std::min(count_ + 1, slots_max);
  }

  std::size_t size() const { return count_; }
  // Returns the target at position `back`, where 0 is the most recent. Each member appears once.
  Slot at(std::size_t back) const { return slots_[ring_index(back)]; }
  bool contains(Slot slot) const {
    for (std::size_t back = 0; back < count_; ++back) {
      if (at(back) == slot) return true;
    }
    return false;
  }

 private:
  std::size_t ring_index(std::size_t back) const { return (last_ + slots_max - back) % slots_max; }

  std::array<Slot, slots_max> slots_{};
  std::size_t last_ = 0, count_ = 0;
};

}  // namespace starling
