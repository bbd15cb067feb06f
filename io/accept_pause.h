// AcceptPause: exponential backoff for accept() when the system is out of descriptors or memory.
// Peers wait in the kernel's backlog during a pause. As in memberlist, the delay starts at 5 ms and
// doubles up to 1 s.
//
// Owned by a stream transport and used only by its shard's thread.
#pragma once

#include <cerrno>

#include "core/base/backoff.h"

namespace starling::io {

class AcceptPause {
 public:
  // Records that accept() failed with `error_number`. Returns true if the failure starts a pause.
  // Only EMFILE, ENFILE, ENOBUFS and ENOMEM start one. Failures during a pause do not extend it.
  bool failed(int error_number, Instant now) {
    const bool exhausted = error_number == EMFILE || error_number == ENFILE ||
                           error_number == ENOBUFS || error_number == ENOMEM;
    if (!exhausted || active()) return false;
    delay_ = backoff.after(delay_);
    until_ = now + delay_;
    return true;
  }
  // Records a successful accept(), which resets the delay.
  void succeeded() { delay_ = {}; }

  // Returns true during a pause. The caller must not accept connections then.
  bool active() const { return until_ != Instant::max(); }
  // Returns the end of the pause, or Instant::max() if there is no pause.
  Instant until() const { return until_; }
  // Ends the pause if its deadline is at or before `now`.
  void end_if_over(Instant now) {
    if (until_ <= now) until_ = Instant::max();
  }

 private:
  static constexpr Backoff backoff{.first = std::chrono::milliseconds(5),
                                   .max = std::chrono::seconds(1)};

  Instant until_ = Instant::max();
  Duration delay_{};
};

}  // namespace starling::io
