#include "core/rounds/flap_damping.h"

#include <algorithm>

#include "core/members/alive.h"
#include "core/node/broadcast.h"
#include "core/node/urgent_queue.h"
#include "core/rounds/quorum_probe.h"

namespace starling {

namespace {

constexpr Duration first_pause = std::chrono::seconds(1);
// Pauses double so often. With longer ones a member whose network is well again stays away in vain.
constexpr std::uint32_t doublings_max = 2;
// After so many quorum_probes in vain, a minute in all, we say that we are there, come what may.
constexpr std::uint32_t failed_checks_max = 14;
constexpr std::uint8_t steps = 5;
constexpr Duration step_least = std::chrono::milliseconds(5);
constexpr Duration step_most = std::chrono::milliseconds(100);
// Until a round trip has been measured.
constexpr Duration step_unmeasured = std::chrono::milliseconds(125);

// A question goes through another member, so that two round trips must end before the jury does.
Duration step_length(const ShardState& shard, const Hosted& self) {
  Duration longest{};
  for (std::uint32_t place = 0; place < shard.heartbeats.end(); ++place) {
    const HeartbeatTarget& row = shard.heartbeats.at(place);
    if (row.used) longest = std::max(longest, row.round_trip);
  }
  if (longest == Duration::zero()) return step_unmeasured;
  const DetectTime time = detect_time(shard, self.slot);
  const Duration within = time ? time.within : DetectTime::most;
  return std::max(longest, std::clamp(within / 16, step_least, step_most));
}

void say_no(ShardState& shard, Instant now, Hosted& self) {
  shard.flap_damping.waits = false;
  shard.flap_damping.refuted = now;
  refute(shard, now, self, shard.flap_damping.accused);
  make_urgent(shard, now, refutation_subject(shard, self));
}

void ask_later(ShardState& shard, Instant now) {
  const std::uint32_t doublings = std::min(shard.flap_damping.failed_attempts++, doublings_max);
  shard.wheel.arm(timer(FixedTimer::flap_damping), now + first_pause * (1 << doublings));
}

// Our first member, if it may still say something; otherwise all is over.
Hosted* speaker(ShardState& shard) {
  Hosted& self = shard.hosted.at(0);
  if (self.used && self.slot != no_slot && self.leave == LeaveStage::none) return &self;
  shard.flap_damping = {};
  return nullptr;
}

}  // namespace

void flap_damping_due(ShardState& shard, Instant now) {
  if (!shard.flap_damping.asks) return;
  const Hosted* const self = speaker(shard);
  if (self == nullptr) return;
  const bool called = start_quorum_probe(shard, now,
                                         {.accused = self->slot,
                                          .charge = QuorumReason::ourselves,
                                          .step_length = step_length(shard, *self),
                                          .steps = steps});
  if (!called) shard.wheel.arm(timer(FixedTimer::flap_damping), now + first_pause);
}

void flap_damping_on_no_result(ShardState& shard, Instant now) {
  FlapDamping& flap_damping = shard.flap_damping;
  if (flap_damping.waits && flap_damping.failed_attempts++ >= failed_checks_max) {
    return flap_damping_on_result(shard, now, {.voters = 1, .questions = 1});
  }
  flap_damping_due(shard, now);
}

void flap_damping_on_result(ShardState& shard, Instant now, const QuorumTally& seen) {
  FlapDamping& flap_damping = shard.flap_damping;
  if (!flap_damping.asks) return;
  Hosted* const self = speaker(shard);
  if (self == nullptr) return;
  // Nobody to ask: whoever accuses us is the only other one.
  flap_damping.weak = seen.voters > 0 && !is_reached(seen);
  if (flap_damping.weak && flap_damping.waits && flap_damping.failed_attempts < failed_checks_max) {
    return ask_later(shard, now);
  }
  flap_damping.asks = false;
  if (flap_damping.waits) say_no(shard, now, *self);
}

}  // namespace starling
