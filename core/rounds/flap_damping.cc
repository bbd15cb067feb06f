#include "core/rounds/flap_damping.h"

#include <algorithm>

#include "core/members/alive.h"
#include "core/node/broadcast.h"
#include "core/node/urgent_queue.h"
#include "core/rounds/quorum_probe.h"

namespace starling {

namespace {

constexpr Duration first_pause = std::chrono::seconds(1);
// Limits the backoff. Longer pauses would keep a member dead after its network has recovered.
constexpr std::uint32_t doublings_max = 2;
// After this many failed checks (about a minute), the member refutes regardless.
constexpr std::uint32_t failed_checks_max = 14;
constexpr std::uint8_t steps = 5;
constexpr Duration check_step_min = std::chrono::milliseconds(5);
constexpr Duration check_step_max = std::chrono::milliseconds(100);
// Used until a round-trip time has been measured.
constexpr Duration step_unmeasured = std::chrono::milliseconds(125);

// Returns the step length of the reachability check. It is at least the longest measured round-trip
// time, because an indirect ping takes two round trips, which must complete before the check ends.
Duration step_length(const ShardState& shard, const Hosted& self) {
  Duration longest{};
  for (std::uint32_t index = 0; index < shard.heartbeats.end(); ++index) {
    const HeartbeatTarget& row = shard.heartbeats.at(index);
    if (row.used) longest = std::max(longest, row.round_trip);
  }
  if (longest == Duration::zero()) return step_unmeasured;
  const DetectTime time = detect_time(shard, self.slot);
  const Duration within = time ? time.within : DetectTime::within_max;
  return std::max(longest, std::clamp(within / 16, check_step_min, check_step_max));
}

void refute_pending(ShardState& shard, Instant now, Hosted& self) {
  shard.flap_damping.deferred = false;
  shard.flap_damping.refuted = now;
  refute(shard, now, self, shard.flap_damping.accused);
  make_urgent(shard, now, refutation_subject(shard, self));
}

void schedule_next_check(ShardState& shard, Instant now) {
  const std::uint32_t doublings = std::min(shard.flap_damping.failed_attempts++, doublings_max);
  shard.wheel.arm(timer(FixedTimer::flap_damping), now + first_pause * (1 << doublings));
}

// Returns the first hosted member. If it is gone or leaving, resets flap damping and returns
// nullptr.
Hosted* damped_member(ShardState& shard) {
  Hosted& self = shard.hosted.at(0);
  if (self.used && self.slot != no_slot && self.leave == LeaveStage::none) return &self;
  shard.flap_damping = {};
  return nullptr;
}

}  // namespace

void flap_damping_due(ShardState& shard, Instant now) {
  if (!shard.flap_damping.checking) return;
  const Hosted* const self = damped_member(shard);
  if (self == nullptr) return;
  const bool started = start_quorum_probe(shard, now,
                                          {.accused = self->slot,
                                           .reason = QuorumReason::self_check,
                                           .step_length = step_length(shard, *self),
                                           .steps = steps});
  if (!started) shard.wheel.arm(timer(FixedTimer::flap_damping), now + first_pause);
}

void flap_damping_on_no_result(ShardState& shard, Instant now) {
  FlapDamping& flap_damping = shard.flap_damping;
  if (flap_damping.deferred && flap_damping.failed_attempts++ >= failed_checks_max) {
    return flap_damping_on_result(shard, now, {.voters = 1, .requests = 1});
  }
  flap_damping_due(shard, now);
}

void flap_damping_on_result(ShardState& shard, Instant now, const QuorumTally& tally) {
  FlapDamping& flap_damping = shard.flap_damping;
  if (!flap_damping.checking) return;
  Hosted* const self = damped_member(shard);
  if (self == nullptr) return;
  // Without voters there is nothing to measure, so the member counts as reachable.
  flap_damping.unreachable = tally.voters > 0 && !is_reached(tally);
  if (flap_damping.unreachable && flap_damping.deferred &&
      flap_damping.failed_attempts < failed_checks_max) {
    return schedule_next_check(shard, now);
  }
  flap_damping.checking = false;
  if (flap_damping.deferred) refute_pending(shard, now, *self);
}

}  // namespace starling
