// ClusterClock: the time in envelopes. It follows the fastest clock in the cluster and never goes
// back (Lamport 1978, "Physical clocks"). A replay carries a past time, so it cannot move a clock
// that is current. Each shard owns one, and the shards of a node share the latest time.
#pragma once

#include <algorithm>
#include <atomic>

#include "core/base/time.h"
#include "wire/timed_envelope.h"

namespace starling {

class ClusterClock {
 public:
  // `latest` must outlive the clock.
  ClusterClock(std::atomic<EnvelopeTime>& latest, Instant start) : latest_(latest), now_(start) {}

  // Pairs with the exchange in witness(). The time guards no other data.
  EnvelopeTime time() const { return latest_.load(std::memory_order_relaxed); }

  // Advances the clock by the monotonic time that has passed. It stops in the year 2106.
  void tick(Instant now) {
    if (now <= now_) return;
    // A witnessed time counts from the next instant. The process may have been paused between
    // reading `now_` and witnessing, and adding that pause would move the cluster into the future.
    running_ = std::max<Duration>(running_ + (now - now_), std::chrono::seconds(to_number(seen_)));
    now_ = now;
    witness(EnvelopeTime{static_cast<std::uint32_t>(
        std::min<std::int64_t>(running_ / std::chrono::seconds(1), UINT32_MAX))});
  }

  // Advances the clock to `other` if that is later. Returns the size of the step.
  std::chrono::seconds witness(EnvelopeTime other) {
    EnvelopeTime before = time();
    // Pairs with the load in time().
    while (before < other &&
           !latest_.compare_exchange_weak(before, other, std::memory_order_relaxed)) {
    }
    seen_ = std::max(before, other);
    return std::chrono::seconds(to_number(seen_) - to_number(before));
  }

 private:
  std::atomic<EnvelopeTime>& latest_;
  Instant now_;
  Duration running_{};  // since 1970, at `now_`
  EnvelopeTime seen_{};
};

}  // namespace starling
