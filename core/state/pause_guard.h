// PauseGuard delays timers after a process pause until pending input has been processed.
//
// A paused process resumes with expired timers, including suspicion timeouts, while the refutations
// that would cancel them are still in its sockets. After a late poll, timers therefore wait until
// every shard of the node has had a poll without datagrams. A saturated shard never reaches that
// point. Its timers resume after hold_max and are not delayed again until it has caught up once.
// Owned by ShardState; single-threaded.
#pragma once

#include <algorithm>

#include "core/base/time.h"

namespace starling {

class PauseGuard {
 public:
  // A poll is late if it starts this long after the requested deadline.
  static constexpr Duration late_after = std::chrono::milliseconds(100);
  // Longer than it takes to drain a socket, and shorter than a suspicion timeout.
  static constexpr Duration hold_max = std::chrono::seconds(1);

  // After a pause of this length, pending datagrams count as stale.
  static constexpr Duration stale_after = std::chrono::seconds(1);

  explicit PauseGuard(Instant start) : due_(start) {}

  // Call at the start of each poll.
  void begin(Instant now) {
    const bool late = now > due_ && now - due_ > late_after;
    if (late && now - due_ > stale_after) stale_until_ = now + hold_max;
    if (!late || behind_) return;
    behind_ = waits_ = true;
    since_ = now;
  }
  // Returns when the shard started to catch up, or Instant::min() if it is not behind.
  Instant since() const { return behind_ ? since_ : Instant::min(); }
  // Call when all input that arrived before since() has been processed.
  void caught_up() {
    behind_ = waits_ = false;
    stale_until_ = Instant::min();
  }
  // Whether a datagram that is read now may have waited in its socket for more than stale_after.
  bool input_is_stale(Instant now) const { return now < stale_until_; }
  // Whether timers must be delayed.
  bool waits(Instant now) {
    waits_ = waits_ && now - since_ < hold_max;
    return waits_;
  }
  // Call at the end of each poll. `due` is the deadline of the next poll.
  void end(Instant due) { due_ = due; }

 private:
  Instant due_;
  Instant since_{};
  Instant stale_until_ = Instant::min();
  bool behind_ = false;
  bool waits_ = false;
};

}  // namespace starling
