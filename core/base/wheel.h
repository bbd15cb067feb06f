// TimerWheel is a hierarchical timing wheel (Varghese, Lauck 1987) with O(1) arm and cancel.
//
// Four levels of 256 slots with 1 ms ticks cover 49.7 days; later timers wait in an overflow list.
// A timer is stored at the level of the highest byte in which its tick differs from the current
// tick. All timers of one tick are therefore in one list and fire in the order they were armed,
// which the simulator relies on. Due times are rounded up to a tick, so a timer never fires early.
// Timers are plain ids without callbacks. Owned by one shard.
#pragma once

#include <array>
#include <bit>
#include <concepts>
#include <cstdint>
#include <span>

#include "core/base/arena.h"
#include "core/base/time.h"
#include "wire/base/check.h"

namespace starling {

// A value from 0 to timers_max - 1. The caller assigns the meaning of each id.
enum class TimerId : std::uint32_t {};

class TimerWheel {
 public:
  // `start` is tick 0. Unused timers consume address space but no physical memory.
  TimerWheel(Arena& arena, std::uint32_t timers_max, Instant start);
  static std::size_t footprint(std::uint32_t timers_max);

  // Arms or re-arms a timer. It fires after the timers already armed for the same tick. A due time
  // in the past counts as the current tick; if such a timer is armed from on_fire, it fires in the
  // next advance().
  void arm(TimerId id, Instant due);
  void cancel(TimerId id);  // no-op when not armed
  bool armed(TimerId id) const { return nodes_[node_of(id)].next != nil; }
  // Returns when an armed timer fires: its due time rounded up to a tick.
  Instant due(TimerId id) const;

  // Returns when to call advance() next, or Instant::max() if no timer is armed. The result is
  // exact if the next timer is due in the current 256 ms window. Otherwise it may be earlier: it is
  // the time at which advance() must move timers down to a finer level (cascading). If on_fire
  // stopped the last advance() with timers still due, the result is not later than that call's
  // `now`.
  Instant next_due() const;
  std::uint32_t armed_count() const { return armed_count_; }

  // Fires the timers due by `now`, ordered by tick and then by arming order. on_fire may arm or
  // cancel any timer. If on_fire returns false, advance() stops and returns false, and the
  // remaining timers stay due. The same applies if `interrupt`, which is called between the batches
  // of a long cascade, returns true.
  template <std::predicate<TimerId> OnFire, std::predicate<> Interrupt = std::false_type>
  bool advance(Instant now, OnFire&& on_fire, const Interrupt& interrupt = {}) {
    const std::uint64_t target = std::max(tick_before(now), current_);
    splice(ready_head, firing_head);
    while (true) {
      while (!is_empty(cascading_head)) {
        cascade();
        if (!is_empty(cascading_head) && interrupt()) return false;
      }
      while (!is_empty(firing_head)) {
        const std::uint32_t node = nodes_[firing_head].next;
        unlink(node);
        if (!on_fire(TimerId{node - timers_first})) {
          // Timers armed during this advance go after those that are still due.
          splice(ready_head, firing_head);
          splice(firing_head, ready_head);
          return false;
        }
      }
      if (!step(target)) return true;
    }
  }

 private:
  struct Node {
    std::uint32_t next, previous;  // circular lists; nil = not armed
    std::uint64_t tick;
  };

  static constexpr std::uint32_t levels = 4;
  static constexpr std::uint32_t slots = 256;
  // Node indexes. Zero is nil, so all timers in zeroed memory are unarmed.
  static constexpr std::uint32_t nil = 0;
  static constexpr std::uint32_t slot_heads = 1;  // first of levels * slots list heads
  static constexpr std::uint32_t far_head = slot_heads + levels * slots;
  static constexpr std::uint32_t ready_head = far_head + 1;     // due; fires in the next advance
  static constexpr std::uint32_t firing_head = ready_head + 1;  // due; fires in this advance
  static constexpr std::uint32_t cascading_head = firing_head + 1;  // must move to a finer level
  static constexpr std::uint32_t timers_first = cascading_head + 1;

  bool is_empty(std::uint32_t head) const { return nodes_[head].next == head; }
  std::uint32_t node_of(TimerId id) const {
    const auto number = static_cast<std::uint32_t>(id);
    DCHECK(number < timers_max_);
    return timers_first + number;
  }
  std::uint64_t tick_after(Instant due) const;   // rounded up
  std::uint64_t tick_before(Instant now) const;  // rounded down
  Instant instant_of(std::uint64_t tick) const;

  // Returns the list for a timer at `tick`, or `due_head` if that tick has been reached.
  std::uint32_t head_for(std::uint64_t tick, std::uint32_t due_head) const;
  void append(std::uint32_t head, std::uint32_t node);
  void prepend(std::uint32_t head, std::uint32_t node);
  void detach(std::uint32_t node);
  void unlink(std::uint32_t node);  // detaches the timer and marks it as unarmed
  void splice(std::uint32_t from, std::uint32_t to);
  void update_occupied(std::uint32_t head);
  // Finds the next slot that must fire or cascade, and its tick. Returns false if there is none.
  bool next_event(std::uint64_t& tick, std::uint32_t& head) const;
  // Advances to the tick that next_event() finds and takes that slot's timers. If there is
  // no such tick up to `target`, advances to `target` and returns false.
  bool step(std::uint64_t target);
  // Redistributes a batch of the timers that step() has taken.
  void cascade();

  std::span<Node> nodes_;
  std::array<std::array<std::uint64_t, slots / 64>, levels> occupied_{};
  std::uint64_t current_ = 0;  // earlier ticks are done; timers for this tick go to ready_head
  Instant start_;
  std::uint64_t tick_max_;
  std::uint32_t timers_max_;
  std::uint32_t armed_count_ = 0;
};

}  // namespace starling
