// Hearing: after a pause, what came in meanwhile is heard before any timer fires.
//
// A process that stood still wakes up with timers that are due, deaths among them, and with the
// words that would have stopped them in its sockets. So when a turn comes late, timers wait until a
// turn brings no datagram and every other shard of the node has had such a turn as well. A shard
// that gets more than it can read never comes to that: after patience_max its timers go on all the
// same, and do not wait again before it has caught up once. Owned by a Node; one thread.
#pragma once

#include <algorithm>

#include "core/base/time.h"

namespace starling {

class PauseGuard {
 public:
  // So much after the time that the shard asked for, a turn is late.
  static constexpr Duration late_after = std::chrono::milliseconds(100);
  // Longer than it takes to read what a socket holds, shorter than what a suspicion lasts.
  static constexpr Duration patience_max = std::chrono::seconds(1);

  explicit PauseGuard(Instant start) : due_(start) {}

  // A turn begins.
  void begin(Instant now) {
    const bool late = now > due_ && now - due_ > late_after;
    if (!late || behind_) return;
    behind_ = waits_ = true;
    since_ = now;
  }
  // Since when the shard catches up; Instant::min() when it does not.
  Instant since() const { return behind_ ? since_ : Instant::min(); }
  // Nothing that came before since() is left to hear.
  void caught_up() { behind_ = waits_ = false; }
  // Whether timers wait.
  bool waits(Instant now) {
    waits_ = waits_ && now - since_ < patience_max;
    return waits_;
  }
  // The turn ends; the next one is wanted at `due`.
  void end(Instant due) { due_ = due; }

 private:
  Instant due_;
  Instant since_{};
  bool behind_ = false;
  bool waits_ = false;
};

}  // namespace starling
