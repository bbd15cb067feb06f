#include "core/detector/suspicion_timeout.h"

#include <algorithm>
#include <utility>

#include "core/detector/deaths.h"
#include "core/detector/quorum_probe.h"
#include "core/membership/membership.h"
#include "core/state/overload.h"
#include "core/state/route.h"
#include "core/state/send.h"
#include "core/sync/sync.h"

namespace starling {

namespace {

// Transfers identify only an address, which the suspect may have shared with another member. They
// therefore extend a suspicion to at most half of the longest timeout.
Instant progress_deadline(const ShardState& shard, Slot slot) {
  const SwimOptions& swim = shard.options.swim;
  return shard.members.state_changed(slot) +
         swim.probe_interval * swim.suspicion_mult * swim.suspicion_max_timeout_mult / 2;
}

// The shortest quorum probe of a suspect lasts one probe timeout.
Duration suspicion_step(const ShardState& shard) {
  return std::max<Duration>(shard.options.swim.probe_timeout / quorum_rounds_min,
                            std::chrono::milliseconds(1));
}

Duration suspicion_probe_duration(const ShardState& shard) {
  return quorum_rounds_min * suspicion_step(shard);
}

// Returns how long this node waits for the dead message of an earlier accuser.
Duration decision_delay(const DetectorState& detector, Instant now, Slot slot) {
  // In a minority, no accuser will send one.
  if (had_unconfirmed_death(detector, now)) return Duration::zero();
  const ShardState& shard = detector.shard;
  const std::span<const NameHash> accusers = shard.suspicions.accusers(slot);
  const auto is_hosted = [&](NameHash accuser) { return shard.hosted.has(accuser); };
  if (is_hosted(accusers.front())) return Duration::zero();
  const Duration interval = shard.options.swim.probe_interval;
  return std::ranges::any_of(accusers, is_hosted) ? interval
                                                  : interval + suspicion_probe_duration(shard);
}

QuorumKey suspicion_key(const ShardState& shard, Slot slot, Instant requested) {
  return {shard.members.hash(slot), QuorumReason::suspicion, requested};
}

enum class Confirmation : std::uint8_t { none, partial, full };

void declare_suspect_dead(DetectorState& detector, Instant now, Slot slot,
                          Confirmation confirmation) {
  ShardState& shard = detector.shard;
  ++shard.counters.suspicions_timed_out;
  shard.counters.suspicions_unconfirmed +=
      shard.suspicions.confirmations(slot) < shard.suspicions.confirmations_needed(slot);
  shard.report.trace(
      now, TraceKind::suspect_timed_out,
      {.name = shard.members.name(slot), .number = shard.suspicions.confirmations(slot)},
      shard.counters);
  const Dead dead{.incarnation = shard.members.incarnation(slot),
                  .node = shard.members.name(slot),
                  .from = shard.representative_name(),
                  .partial = confirmation == Confirmation::partial};
  confirmation != Confirmation::none ? apply_dead(detector.membership, now, dead, 0)
                                     : apply_unconfirmed_death(detector.membership, now, dead);
}

void trace_suspicion_result(ShardState& shard, Instant now, Slot slot, QuorumResult result,
                            std::uint32_t replied) {
  shard.report.trace(now, TraceKind::quorum_result,
                     {.name = shard.members.name(slot), .number = replied, .text = to_text(result)},
                     shard.counters);
}

NameHash& slow_entry(DetectorState& detector, NameHash member) {
  return detector.slow_members[to_number(member) % detector.slow_members.size()];
}

// `round_trip` is that of the ack, if known. The refutation needs as long, plus its gossip.
void restart_suspicion(DetectorState& detector, Instant now, Slot slot, std::uint32_t replied,
                       Duration round_trip = {}) {
  ShardState& shard = detector.shard;
  ++shard.counters.quorum_probes_alive;
  trace_suspicion_result(shard, now, slot, QuorumResult::alive, replied);
  const ExpiryProgress before = shard.suspicions.expiry(slot);
  const NameHash accuser = shard.suspicions.accusers(slot).front();
  end_suspicion(shard, now, slot);
  start_suspicion(shard, now, slot, accuser);
  const NameHash member = shard.members.hash(slot);
  const bool notified = before.notified != Instant{} ||
                        (slow_entry(detector, member) == member && before.not_before != Instant{});
  const SwimOptions& swim = shard.options.swim;
  shard.suspicions.expiry(slot) = {
      .not_before = now + 2 * std::min(round_trip, swim.suspicion_mult * swim.probe_interval),
      .reached = before.reached || notified};
  shard.wheel.cancel(detector.suspicion_timer(slot));
  schedule_suspicion(detector, now, slot, shard.suspicions.ends(slot));
  // The member has acked twice and received the suspect message, but sends no refutation. It must
  // have refuted earlier, and this node missed that. A push/pull fetches the newer incarnation.
  if (before.reached && notified) dial_again(detector.sync, now, shard.members.endpoint(slot));
}

AwaitedAck& awaited_entry(DetectorState& detector, SequenceNumber sequence) {
  return detector.awaited_acks[to_number(sequence) % detector.awaited_acks.size()];
}

}  // namespace

void schedule_suspicion(DetectorState& detector, Instant now, Slot slot, Instant ends) {
  ShardState& shard = detector.shard;
  const TimerId timer = detector.suspicion_timer(slot);
  if (!shard.options.swim.confirm_suspicions) return shard.wheel.arm(timer, ends);
  const ExpiryProgress& expiry = shard.suspicions.expiry(slot);
  if (expiry.notified != Instant{}) return;
  // A slow member could not ack a ping at the expiry in time, so it also gets one at the start.
  const bool starts = !shard.wheel.armed(timer) && expiry.not_before == Instant{};
  if (const NameHash member = shard.members.hash(slot);
      starts && slow_entry(detector, member) == member)
    notify_suspect(detector, now, slot);
  const Instant due = std::max({now, ends - suspicion_probe_duration(shard), expiry.not_before}) +
                      decision_delay(detector, now, slot);
  if (!shard.wheel.armed(timer) || due < shard.wheel.due(timer)) shard.wheel.arm(timer, due);
}

void cancel_suspicion(DetectorState& detector, Instant now, Slot slot) {
  ShardState& shard = detector.shard;
  shard.wheel.cancel(detector.suspicion_timer(slot));
  const Instant requested = std::exchange(shard.suspicions.expiry(slot).probe_requested, {});
  if (requested == Instant{}) return;
  send_to_shard(detector, now, shard_zero,
                detector_messages::QuorumCancel{suspicion_key(shard, slot, requested)});
}

void notify_suspect(DetectorState& detector, Instant now, Slot slot) {
  ShardState& shard = detector.shard;
  const Hosted* const representative = shard.hosted.representative();
  if (representative == nullptr) return;
  const Ping ping{.sequence = shard.next_sequence(),
                  .node = shard.members.name(slot),
                  .source = own_source(shard, *representative)};
  send_together(shard, shard.members.endpoint(slot), ping,
                Suspect{.incarnation = shard.members.incarnation(slot),
                        .node = ping.node,
                        .from = shard.representative_name()});
  await_late_ack(detector, {ping.sequence, shard.members.hash(slot), now});
}

void suspicion_due(DetectorState& detector, Instant now, Slot slot) {
  ShardState& shard = detector.shard;
  if (!shard.suspicions.running(slot) || shard.members.state(slot) != MemberState::suspect) return;
  if (!shard.options.swim.confirm_suspicions)
    return declare_suspect_dead(detector, now, slot, Confirmation::full);
  // A probe that is still recorded has lost its outcome.
  cancel_suspicion(detector, now, slot);
  const TimerId timer = detector.suspicion_timer(slot);
  ExpiryProgress& expiry = shard.suspicions.expiry(slot);
  if (!is_keeping_up(shard, now)) {
    expiry.no_majority = false;
    return shard.wheel.arm(timer, now + suspicion_probe_duration(shard));
  }
  if (expiry.no_majority) return declare_suspect_dead(detector, now, slot, Confirmation::none);
  if (expiry.notified == Instant{}) {
    expiry.notified = now;
    notify_suspect(detector, now, slot);
  }
  expiry.probe_requested = now;
  const detector_messages::QuorumRequest request{
      .key = suspicion_key(shard, slot, now),
      .at = shard.members.endpoint(slot),
      .step = suspicion_step(shard),
      .ignores_progress = now > progress_deadline(shard, slot),
      .name = shard.members.name(slot)};
  shard.wheel.arm(timer, now + quorum_outcome_timeout(request));
  send_to_shard(detector, now, shard_zero, request);
}

void apply_suspicion_outcome(DetectorState& detector, Instant now,
                             const detector_messages::QuorumOutcome& outcome) {
  ShardState& shard = detector.shard;
  const std::optional<Slot> slot = shard.members.find(outcome.key.member);
  if (!slot || !shard.suspicions.running(*slot)) return;
  ExpiryProgress& expiry = shard.suspicions.expiry(*slot);
  if (expiry.probe_requested != outcome.key.requested) return;
  expiry.probe_requested = {};
  if (outcome.result == QuorumResult::alive)
    return restart_suspicion(detector, now, *slot, outcome.tally.replied);
  const TimerId timer = detector.suspicion_timer(*slot);
  if (outcome.result == QuorumResult::deferred || !is_keeping_up(shard, now))
    return shard.wheel.arm(timer, now + suspicion_probe_duration(shard));
  trace_suspicion_result(shard, now, *slot, outcome.result, outcome.tally.replied);
  if (outcome.result == QuorumResult::gone) {
    const bool partial = is_partial(outcome.tally, shard.nodes());
    return declare_suspect_dead(detector, now, *slot,
                                partial ? Confirmation::partial : Confirmation::full);
  }
  ++shard.counters.quorum_probes_inconclusive;
  // The result may have come without a probe, so the suspect still gets time to ack.
  expiry.no_majority = true;
  shard.wheel.arm(timer, expiry.notified + suspicion_probe_duration(shard));
}

void await_late_ack(DetectorState& detector, const AwaitedAck& ping) {
  if (detector.shard.options.swim.confirm_suspicions) awaited_entry(detector, ping.sequence) = ping;
}

bool apply_late_ack(DetectorState& detector, Instant now, SequenceNumber sequence) {
  AwaitedAck& awaited = awaited_entry(detector, sequence);
  if (awaited.sequence != sequence || awaited.member == NameHash{}) return false;
  const AwaitedAck ping = std::exchange(awaited, {});
  NameHash& slow = slow_entry(detector, ping.member);
  if (slow == ping.member) slow = {};
  if (now - ping.sent > detector.shard.options.swim.probe_interval) slow = ping.member;
  const std::optional<Slot> slot = detector.shard.members.find(ping.member);
  if (slot && detector.shard.suspicions.running(*slot))
    restart_suspicion(detector, now, *slot, 0, now - ping.sent);
  return true;
}

}  // namespace starling
