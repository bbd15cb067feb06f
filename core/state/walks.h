// Walks are loops whose length depends on a table. They run in slices under the poll's budget.
//
// A walk keeps a cursor, and runs until its Slice is over. It then passes the id of its timer to
// Walks::resume(), and a later poll calls the timer's handler again. Pending walks take turns after
// the expired timers, so they cannot starve a timer. Used on the shard's thread.
#pragma once

#include <algorithm>
#include <array>

#include "core/api/budget.h"
#include "core/base/wheel.h"

namespace starling {

class Walks {
 public:
  void begin_poll(const Budget& budget) { budget_ = budget; }
  // The budget of the last poll, if it had one, counts as spent until the next poll.
  void end_poll() {
    if (budget_.clock != nullptr) budget_ = {.clock = [](void*) { return std::uint64_t{0}; }};
  }
  bool budget_spent() const { return budget_.spent(); }

  // Queues a call of the timer's handler, unless one is pending. Does not change the timer.
  void resume(TimerId id) {
    if (pending(id)) return;
    CHECK(size_ < queue_.size());
    queue_[size_++] = id;
  }
  void cancel(TimerId id) {
    size_ -= std::ranges::remove(std::span(queue_).first(size_), id).size();
  }
  bool pending(TimerId id) const { return std::ranges::count(queued(), id) > 0; }
  // Returns the pending walks, oldest first.
  std::span<const TimerId> queued() const { return std::span(queue_).first(size_); }

 private:
  Budget budget_;
  std::array<TimerId, 16> queue_{};  // more than the timers that have a walk
  std::size_t size_ = 0;
};

// Estimated times of the work on one row. Estimates keep a poll without a budget deterministic.
namespace row_cost {
inline constexpr Duration skip{8}, read{32}, update{128}, remove{1'024}, send{4'096};
}

// The part of a walk that runs in one poll: at least one step, and at most 16 steps.
class Slice {
 public:
  explicit Slice(const Walks& walks) : walks_(walks) {}

  void charge(Duration cost) { used_ += cost; }
  // Whether the budget is spent. Reads its clock once per step.
  bool interrupted() {
    if (!interrupted_ && used_ >= step_end_) {
      step_end_ = used_ + step;
      interrupted_ = walks_.budget_spent();
    }
    return interrupted_;
  }
  bool over() { return interrupted() || used_ >= 16 * step; }
  // Charges `cost` and returns true, unless the slice is over.
  bool take(Duration cost) {
    if (over()) return false;
    charge(cost);
    return true;
  }

 private:
  static constexpr Duration step{16'384};

  const Walks& walks_;
  Duration used_{}, step_end_ = step;
  bool interrupted_ = false;
};

}  // namespace starling
