// AcceptPause: how long peers wait in the kernel's backlog when the system has no descriptor or
// memory for them. memberlist's back-off: 5 ms, then twice as long each time, up to a second.
//
// Owned by a port's streams, used by its shard's thread.
#pragma once

#include <algorithm>
#include <cerrno>

#include "core/base/time.h"

namespace starling::io {

class AcceptPause {
 public:
  // accept() gave an error. True when that begins a pause; what fails meanwhile does not prolong
  // it, and a peer that went away again is no reason for one.
  bool failed(int error_number, Instant now) {
    const bool exhausted = error_number == EMFILE || error_number == ENFILE ||
                           error_number == ENOBUFS || error_number == ENOMEM;
    if (!exhausted || active()) return false;
    delay_ = std::clamp(delay_ * 2, delay_min, delay_max);
    until_ = now + delay_;
    return true;
  }
  void succeeded() { delay_ = {}; }

  bool active() const { return until_ != Instant::max(); }
  // Instant::max(): none.
  Instant until() const { return until_; }
  void end_if_over(Instant now) {
    if (until_ <= now) until_ = Instant::max();
  }

 private:
  static constexpr Duration delay_min = std::chrono::milliseconds(5);
  static constexpr Duration delay_max = std::chrono::seconds(1);

  Instant until_ = Instant::max();
  Duration delay_{};
};

}  // namespace starling::io
