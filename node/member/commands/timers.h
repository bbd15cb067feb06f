// The timers of a Member. Each component holds a fixed number of them. Control thread only.
#pragma once

#include <functional>
#include <vector>

#include "node/member/host.h"

namespace starling::member {

class Timers {
 public:
  using Id = std::uint64_t;  // 0 is never a valid id
  explicit Timers(Host& host) : host_(host) {}

  // Schedule one call of `callback`, which may add and cancel timers.
  Id at(Instant due, std::function<void()> callback);
  Id after(Duration delay, std::function<void()> callback);
  // Ignores a timer that has run or was canceled.
  void cancel(Id timer);
  // Runs the due timers. Those that the callbacks add wait for the next call.
  void run();
  // Returns the earliest deadline, or Instant::max().
  Instant next() const { return timers_.empty() ? Instant::max() : timers_.front().due; }

 private:
  struct Timer {
    Instant due;
    Id id = 0;
    std::function<void()> callback;
  };
  Host& host_;
  std::vector<Timer> timers_;  // sorted by deadline, then by id
  Id last_id_ = 0;
};

}  // namespace starling::member
