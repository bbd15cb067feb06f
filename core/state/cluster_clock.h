// ClusterClock: the node's cluster time, and the other times that it accepts in envelopes.
//
// A time is stored as its lead over the monotonic clock, so a step of the wall clock does not move
// it. Shard 0 writes (core/cluster_time/time_keeper.h), and any thread reads. The values guard no
// other data, so most accesses are relaxed.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>

#include "core/api/cluster_time.h"
#include "core/base/time.h"
#include "wire/timed_envelope.h"

namespace starling {

// A time since 1970, minus the monotonic time of the same instant.
using TimeLead = std::chrono::microseconds;

// Times saturate in the year 2106, where those of envelopes end.
inline constexpr std::uint64_t time_us_max = std::uint64_t{UINT32_MAX} * 1'000'000;

constexpr TimeLead lead_of(std::uint64_t time_us, Instant at) {
  return TimeLead(static_cast<std::int64_t>(std::min(time_us, time_us_max))) -
         std::chrono::floor<TimeLead>(at.time_since_epoch());
}
constexpr std::uint64_t time_us_at(Instant at, TimeLead lead) {
  const TimeLead time = lead + std::chrono::floor<TimeLead>(at.time_since_epoch());
  return std::min(static_cast<std::uint64_t>(std::max(time, TimeLead{}).count()), time_us_max);
}

class ClusterClock {
 public:
  // The cluster time follows the wall clock while they differ by at most this much.
  static constexpr TimeLead following_max = clock_tolerance / 2;

  // The time of peers that have voted, and still disagree with this node.
  struct Foreign {
    TimeLead lead{};
    Instant until = Instant::min();
  };
  static constexpr std::size_t foreign_max = EnvelopeFilter::times_max - 1;
  // A foreign time is accepted for this long after a peer has proven it.
  static constexpr Duration foreign_lease = std::chrono::seconds(10);

  TimeLead lead() const { return lead_.load(std::memory_order_relaxed); }
  void set_lead(TimeLead lead) { lead_.store(lead, std::memory_order_relaxed); }
  void set_confirmed(bool confirmed) { confirmed_.store(confirmed, std::memory_order_relaxed); }

  // True once a vote with peers has ended. The store pairs with the load, which then sees its lead.
  bool has_voted() const { return voted_.load(std::memory_order_acquire); }
  void set_voted() { voted_.store(true, std::memory_order_release); }

  // `wall_us` is the wall clock at about `now`.
  ClusterTime read(Instant now, std::uint64_t wall_us) const {
    const TimeLead own = lead();
    const bool follows = std::chrono::abs(lead_of(wall_us, now) - own) <= following_max;
    return {follows ? wall_us : time_us_at(now, own), confirmed_.load(std::memory_order_relaxed)};
  }

  Foreign foreign(std::size_t index) const {
    // Pairs with the release store below, so that a new lease never has the old time.
    const Instant until = foreign_[index].until.load(std::memory_order_acquire);
    return {foreign_[index].lead.load(std::memory_order_relaxed), until};
  }
  void set_foreign(std::size_t index, Foreign time) {
    foreign_[index].lead.store(time.lead, std::memory_order_relaxed);
    foreign_[index].until.store(time.until, std::memory_order_release);
  }

 private:
  struct SharedForeign {
    std::atomic<TimeLead> lead{};
    std::atomic<Instant> until{Instant::min()};
  };

  std::atomic<TimeLead> lead_{};
  std::atomic<bool> confirmed_{false}, voted_{false};
  std::array<SharedForeign, foreign_max> foreign_;
};

}  // namespace starling
