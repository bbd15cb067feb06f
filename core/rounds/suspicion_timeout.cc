#include "core/rounds/suspicion_timeout.h"

#include <algorithm>
#include <utility>

#include "core/exchange/reconnect.h"
#include "core/members/dead.h"
#include "core/members/suspect.h"
#include "core/node/overload.h"
#include "core/rounds/quorum_probe.h"

namespace starling {

namespace {

// After this many inconclusive quorum probes, this node assumes that it is isolated and marks the
// suspect dead locally.
constexpr std::uint8_t inconclusive_probes_max = 2;

void declare(ShardState& shard, Instant now, Slot slot, QuorumResult result) {
  ++shard.counters.suspicions_timed_out;
  shard.counters.suspicions_unconfirmed +=
      shard.suspicions.confirmations(slot) < shard.suspicions.confirmations_needed(slot);
  shard.report.trace(
      now, TraceKind::suspect_timed_out,
      {.name = shard.members.name(slot), .number = shard.suspicions.confirmations(slot)},
      shard.counters);
  const Dead dead{.incarnation = shard.members.incarnation(slot),
                  .node = shard.members.name(slot),
                  .from = shard.representative_name()};
  if (result == QuorumResult::gone) return apply_dead(shard, now, dead, 0);
  apply_unconfirmed_death(shard, now, dead);
}

}  // namespace

void postpone_suspicion(ShardState& shard, Instant now, Slot slot) {
  shard.suspicions.expiry(slot).probing = false;
  shard.wheel.arm(shard.suspicion_timer(slot), now + quorum_probe_duration(shard));
}

void suspicion_due(ShardState& shard, Instant now, Slot slot) {
  if (!shard.suspicions.running(slot) || shard.members.state(slot) != MemberState::suspect) return;
  ExpiryProgress& expiry = shard.suspicions.expiry(slot);
  if (expiry.probing) return;
  if (!shard.options.swim.confirm_suspicions) {
    if (std::exchange(expiry.waited, true)) return declare(shard, now, slot, QuorumResult::gone);
    return postpone_suspicion(shard, now, slot);
  }
  if (!is_keeping_up(shard, now)) return postpone_suspicion(shard, now, slot);
  const bool accused_here = std::ranges::any_of(
      shard.suspicions.accusers(slot), [&](NameHash accuser) { return shard.hosted.has(accuser); });
  if (!accused_here && !std::exchange(expiry.waited, true)) {
    const Duration delay = quorum_probe_duration(shard) + shard.options.swim.probe_interval;
    return shard.wheel.arm(shard.suspicion_timer(slot), now + delay);
  }
  if (start_quorum_probe(shard, now, quorum_probe_for_suspicion(shard, slot))) {
    expiry.probing = true;
    return;
  }
  // The limit on concurrent quorum probes is reached. Notify the suspect once, so that it can
  // refute. If all recent quorum probes found their targets gone, as after the loss of a rack, the
  // SWIM timeout alone decides. Otherwise the fault may be local, so wait for a free quorum probe.
  if (expiry.notified && shard.quorum_probes.mass_failure_seen())
    return declare(shard, now, slot, QuorumResult::gone);
  if (!std::exchange(expiry.notified, true)) notify_suspect(shard, slot);
  postpone_suspicion(shard, now, slot);
}

void quorum_result(ShardState& shard, Instant now, Slot slot, QuorumResult result,
                   const QuorumTally& tally) {
  shard.report.trace(
      now, TraceKind::quorum_result,
      {.name = shard.members.name(slot), .number = tally.there, .text = to_text(result)},
      shard.counters);
  ExpiryProgress& expiry = shard.suspicions.expiry(slot);
  expiry.probing = false;
  if (result == QuorumResult::alive) {
    ++shard.counters.quorum_probes_alive;
    const bool reached_before = expiry.reached;
    const NameHash accuser = shard.suspicions.accusers(slot).front();
    shard.suspicions.forget(slot);
    start_suspicion(shard, now, slot, accuser);
    shard.suspicions.expiry(slot).reached = true;
    // The member has acked twice and received the suspect message, but sends no refutation. It must
    // have refuted earlier, and this node missed that. A push/pull fetches the newer incarnation.
    if (reached_before) dial_again(shard, now, shard.members.endpoint(slot));
    return;
  }
  if (result == QuorumResult::inconclusive) {
    ++shard.counters.quorum_probes_inconclusive;
    if (++expiry.inconclusive < inconclusive_probes_max)
      return postpone_suspicion(shard, now, slot);
  }
  declare(shard, now, slot, result);
}

}  // namespace starling
