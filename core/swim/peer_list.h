// PeerList: memberlist's node list, which determines the probe order and supplies random samples.
// See protocol/memberlist sections 9, 11.1 and 11.3.
//
// The list is a dense array of slots. It implements SWIM's round-robin target selection (Das,
// Gupta, Motivala 2002): each probe round visits every member once, in a new random order. A new
// member is inserted at a random position.
//
// At the end of each round, memberlist shuffles the list and removes the dead. With a million
// members that would stall the shard, so both are incremental here. Each call to next performs one
// Fisher-Yates step per member visited, which gives the same distribution as a full shuffle, and
// sweep removes members in batches. The front of the array holds the members already visited in
// this round. Owned by one shard and used on its thread.
#pragma once

#include <algorithm>
#include <array>
#include <concepts>
#include <cstdint>
#include <optional>
#include <span>
#include <utility>

#include "core/base/arena.h"
#include "core/base/rng.h"
#include "core/swim/slot.h"
#include "wire/base/check.h"

namespace starling {

class PeerList {
 public:
  // The maximum size of one sample.
  static constexpr std::size_t sample_max = 64;
  static constexpr std::size_t short_list_max = 3 * sample_max;

  PeerList(Arena& arena, std::uint32_t members_max);
  static std::size_t footprint(std::uint32_t members_max);

  // Appends the slot, then swaps it with a uniformly chosen earlier position. The slot must not be
  // in the list yet.
  void insert(Rng& rng, Slot slot);
  // Removes a slot that is in the list, in linear time.
  void erase(Slot slot);

  std::uint32_t size() const { return size_; }
  bool empty() const { return size_ == 0; }
  Slot at(std::uint32_t index) const {
    DCHECK(index < size_);
    return slots_[index];
  }
  std::span<const Slot> all() const { return slots_.first(size_); }

  // Returns the next probe target: a random member that has not been visited in this round and does
  // not satisfy `skip` (local, dead or left). Returns nullopt after size() or `checks` checks
  // without a result; the next call continues from there. At the end of a round, calls on_wrap(),
  // which may sweep the list and counts as one check.
  template <std::predicate<Slot> Skip, std::invocable<> OnWrap>
  std::optional<Slot> next(Rng& rng, Skip&& skip, OnWrap&& on_wrap,
                           std::uint32_t checks = checks_max) {
    for (std::uint32_t checked = 0; checked < size_ && checked < checks; ++checked) {
      if (visited_ >= size_) {
        visited_ = 0;
        on_wrap();
        continue;
      }
      std::swap(slots_[visited_], slots_[visited_ + rng.below(size_ - visited_)]);
      const Slot slot = slots_[visited_++];
      if (!skip(slot)) return slot;
    }
    return std::nullopt;
  }
  // Limits one call to tens of microseconds when nearly all members are dead.
  static constexpr std::uint32_t checks_max = 4096;
  // The number of members visited in this round.
  std::uint32_t visited() const { return visited_; }

  // Starts a sweep of the whole list, abandoning any unfinished sweep.
  void start_sweep() { unswept_ = size_; }
  bool sweeping() const { return unswept_ > 0; }
  // Continues the sweep over at most `budget` members, removes those that satisfy `gone`, and
  // returns the number removed. Every other member is still visited exactly once per round. A
  // member that insert or next has moved since the sweep started may be missed until the next
  // sweep.
  template <std::predicate<Slot> Gone>
  std::uint32_t sweep(std::uint32_t budget, Gone&& gone) {
    const std::uint32_t before = size_;
    for (; budget > 0 && unswept_ > 0; --budget) {
      --unswept_;
      if (gone(slots_[unswept_])) remove(unswept_);
    }
    return before - size_;
  }

  // Fills `out` with distinct random members that do not satisfy `excluded`, and returns their
  // number.
  //
  // If the list is shorter than 3 * out.size(), a copy is shuffled. Otherwise members are picked at
  // random, at most min(3 * size(), sample_attempts_max) times. A list longer than short_list_max
  // may thus yield fewer members than are eligible. If the list has 5,000 members or more and one
  // in 1,000 is eligible, fewer than one sample in a million is empty.
  template <std::predicate<Slot> Excluded>
  std::size_t sample(Rng& rng, std::span<Slot> out, Excluded&& excluded) const {
    CHECK(out.size() <= sample_max);
    if (size_ < 3 * out.size()) return sample_short(rng, out, excluded);

    std::size_t found = 0;
    const std::uint64_t attempts =
        std::min<std::uint64_t>(std::uint64_t{3} * size_, sample_attempts_max);
    for (std::uint64_t attempt = 0; attempt < attempts && found < out.size(); ++attempt) {
      const Slot slot = slots_[rng.below(size_)];
      if (excluded(slot) || contains(out.first(found), slot)) continue;
      out[found++] = slot;
    }
    // In a short list, fall back to a shuffle so that no eligible member is missed by chance.
    if (found < out.size() && size_ <= short_list_max) return sample_short(rng, out, excluded);
    return found;
  }

  static constexpr std::uint32_t sample_attempts_max = 16'384;

 private:
  // Removes the member at position `hole`. The visited members stay in front of the unvisited ones.
  void remove(std::uint32_t hole) {
    if (hole < visited_) {
      slots_[hole] = slots_[--visited_];
      hole = visited_;
    }
    slots_[hole] = slots_[--size_];
  }
  template <class Excluded>
  std::size_t sample_short(Rng& rng, std::span<Slot> out, Excluded& excluded) const {
    std::array<Slot, short_list_max> copy;
    for (std::uint32_t i = 0; i < size_; ++i) copy[i] = slots_[i];
    rng.shuffle(std::span(copy).first(size_));
    std::size_t found = 0;
    for (std::uint32_t i = 0; i < size_ && found < out.size(); ++i) {
      if (!excluded(copy[i])) out[found++] = copy[i];
    }
    return found;
  }
  static bool contains(std::span<const Slot> slots, Slot needle) {
    for (const Slot slot : slots) {
      if (slot == needle) return true;
    }
    return false;
  }

  // Returns a random index below `count`, or 0 if `count` is 0.
  static std::uint32_t random_index(Rng& rng, std::uint32_t count) {
    return count == 0 ? 0 : rng.below(count);
  }

  std::span<Slot> slots_;
  std::uint32_t size_ = 0;
  // The position for the next insert, valid if size_ is still next_position_size_. It is picked in
  // advance so that it can be prefetched.
  std::uint32_t next_position_ = 0, next_position_size_ = 0;
  std::uint32_t visited_ = 0;
  std::uint32_t unswept_ = 0;  // the sweep has yet to examine the positions below this
};

}  // namespace starling
