// Estimates the offset of a remote monotonic clock from request-response exchanges, as NTP does.
//
// The remote clock is read between the request and the response, so each exchange bounds the offset
// to an interval as wide as its round trip. The estimate uses the intersection of the intervals,
// which is at most as wide as the shortest round trip. Drift is not estimated. A value; any thread.
#pragma once

#include <algorithm>

#include "core/base/time.h"

namespace starling::agent {

class ClockOffset {
 public:
  struct Exchange {
    Instant sent;      // local clock
    Instant remote;    // remote clock
    Instant received;  // local clock
  };
  void add(const Exchange& exchange) {
    low_ = std::max(low_, exchange.remote - exchange.received);
    high_ = std::min(high_, exchange.remote - exchange.sent);
  }

  // Returns the remote clock minus the local clock. Requires at least one exchange. Processes on
  // one machine share their clock, so the estimate is zero whenever the exchanges allow that.
  Duration offset() const {
    return low_ <= Duration::zero() && high_ >= Duration::zero() ? Duration::zero()
                                                                 : low_ + (high_ - low_) / 2;
  }
  // Returns a bound on the error of offset().
  Duration uncertainty() const {
    return std::max(std::chrono::abs(offset() - low_), std::chrono::abs(high_ - offset()));
  }

 private:
  Duration low_ = Duration::min(), high_ = Duration::max();
};

}  // namespace starling::agent
