#include "core/detector/heartbeat.h"

#include <algorithm>
#include <utility>

#include "core/base/backoff.h"
#include "core/detector/host_failure.h"
#include "core/detector/path.h"
#include "core/detector/quorum_probe.h"
#include "core/detector/successors.h"
#include "core/detector/suspicion_timeout.h"
#include "core/membership/membership.h"
#include "core/state/overload.h"
#include "core/state/route.h"
#include "core/state/send.h"
#include "core/swim/rules.h"

namespace starling {

namespace {

using detector_messages::QuorumOutcome;

// The interval between dead messages to a dead member is at least dead_notice_min, and at least the
// time since its death divided by dead_notice_divisor.
constexpr Duration dead_notice_min = std::chrono::milliseconds(100);
constexpr int dead_notice_divisor = 32;
constexpr std::uint8_t acks_while_dead_max = 8;
// A member that has never acked may not exist, because any sender can announce any address. It is
// observed as if its detection time were at least unverified_detect_time. Once it has missed
// unverified_pings, it gets one ping per unverified_detect_time.
constexpr Duration unverified_detect_time = std::chrono::seconds(1);
constexpr std::uint8_t unverified_pings = 8;
constexpr Duration unverified_probe_interval = std::chrono::minutes(1);
// The pause between quorum probes without a verdict stops growing after this many.
constexpr std::uint8_t failed_attempts_max = 4;
// The resolution of the timing wheel. A timer may fire this much late.
constexpr Duration wheel_step = std::chrono::milliseconds(1);

bool has_acked(const HeartbeatTarget& row) {
  return row.last_ack != Instant{};
}

Duration requested_time(const HeartbeatTarget& row) {
  return has_acked(row) ? row.time.within : std::max(row.time.within, unverified_detect_time);
}

// Returns the time between two retries, and the round length of a quorum probe. Returns zero if the
// round trip is too long for a verdict.
Duration step_of(const DetectorState& detector, Instant now, const HeartbeatTarget& row) {
  if (has_acked(row)) {
    return effective_detect_time(row.time.within, row.doublings, row.round_trip) /
           steps_per_detect_time;
  }
  // The path has not been measured, so assume the worst while the earlier observers may be alive.
  const int factor = replaces_observers(detector, now) ? 1 : 1 << doublings_max;
  return requested_time(row) * factor / steps_per_detect_time;
}

void schedule_heartbeat(DetectorState& detector, HeartbeatTarget& row, Instant due) {
  row.due = due;
  detector.shard.wheel.arm(detector.heartbeat_timer(row), due);
}

// Schedules the next regular heartbeat, with a period of a quarter of the detection time. The phase
// depends on this node's name, so observers are staggered. Groups of eight rows share a phase to
// reduce wakeups.
void schedule_regular_heartbeat(DetectorState& detector, Instant now, HeartbeatTarget& row) {
  const Duration period = row.time.within / 4;
  const std::uint64_t group = detector.heartbeats.index_of_row(row) / 8 * 0x9e37'79b9'7f4a'7c15;
  const std::uint64_t moment = to_number(detector.shard.hosted.at(0).hash) + group;
  const Duration phase(
      static_cast<Duration::rep>(moment % static_cast<std::uint64_t>(period.count())));
  const Duration since = now.time_since_epoch() - phase;
  schedule_heartbeat(detector, row, Instant{phase + (since / period + 1) * period});
}

// Returns the next ping: a retry of the open heartbeat, or else the first ping of a new one.
Ping next_ping(DetectorState& detector, Instant now, HeartbeatTarget& row) {
  ShardState& shard = detector.shard;
  const bool retry = row.silent_since != Instant{};
  if (!retry) {
    row.silent_since = now;
    detector.heartbeats.pick_number(shard.rng, row);
  }
  return {.sequence = SequenceNumber{static_cast<std::uint32_t>(shard.id) << 24 |
                                     detector.heartbeats.sequence(row, retry)},
          .node = shard.members.name(row.slot),
          .source = {},
          .digest_summary = digest_summary_brief};
}

void send_heartbeat(DetectorState& detector, Instant now, HeartbeatTarget& row) {
  ShardState& shard = detector.shard;
  if (row.sent == 0) row.counted_since = now;
  row.pinged = now;
  if (row.sent < 255) ++row.sent;
  ++shard.counters.heartbeats_sent;
  std::array<std::byte, 2048> buffer;
  Writer out(buffer);
  encode(next_ping(detector, now, row), out);
  if (out.ok()) send_datagram(shard, shard.members.endpoint(row.slot), out.written(), false);
}

// Sends a dead member a ping and its dead message, so that it can refute. A member that acks but
// stays dead has already refuted, and every copy of the refutation was lost. It now ignores the old
// dead message, so it gets a suspect message with a higher incarnation, which makes it refute
// again. This also works for Serf peers. An unconfirmed death gets the suspect message too.
void notify_dead_member(DetectorState& detector, Instant now, HeartbeatTarget& row) {
  ShardState& shard = detector.shard;
  if (row.time.dry_run || !has_acked(row)) return;
  // The ack to a brief ping carries no gossip, and this ack may be the only packet that can carry
  // the refutation.
  Ping ping = next_ping(detector, now, row);
  ping.digest_summary = {};
  const Endpoint& at = shard.members.endpoint(row.slot);
  const Incarnation known = shard.members.incarnation(row.slot);
  const Incarnation later{to_number(known) + (2u << row.acks_while_dead)};
  const std::string_view from = shard.representative_name();
  const bool confirmed = !detector.deaths.unconfirmed[index_of(row.slot)];
  if ((row.acks_while_dead == 0 && confirmed) || later < known) {
    send_together(shard, at, Dead{.incarnation = known, .node = ping.node, .from = from}, ping);
  } else {
    send_together(shard, at, Suspect{.incarnation = later, .node = ping.node, .from = from}, ping);
  }
  const Duration dead_for = now - shard.members.state_changed(row.slot);
  schedule_heartbeat(
      detector, row,
      now + std::max({row.time.within, dead_notice_min, dead_for / dead_notice_divisor}));
}

void cancel_probe(DetectorState& detector, Instant now, HeartbeatTarget& row) {
  if (!row.probing()) return;
  send_to_shard(detector, now, shard_zero,
                detector_messages::QuorumCancel{std::exchange(row.probe, {})});
}

// Heartbeats pause during the probe. The row's timer then only catches a lost outcome.
void request_probe(DetectorState& detector, Instant now, HeartbeatTarget& row, QuorumReason reason,
                   Duration step, Duration step_max = {}) {
  const ShardState& shard = detector.shard;
  row.probe = {row.hash, reason, now};
  row.probed_incarnation = shard.members.incarnation(row.slot);
  const detector_messages::QuorumRequest request{.key = row.probe,
                                                 .at = shard.members.endpoint(row.slot),
                                                 .step = step,
                                                 .step_max = step_max,
                                                 .round_trip = row.round_trip,
                                                 .name = shard.members.name(row.slot)};
  schedule_heartbeat(detector, row, now + quorum_outcome_timeout(request));
  if (!send_to_shard(detector, now, shard_zero, request))
    schedule_heartbeat(detector, row, now + step);
}

// `step` is zero if the process is known to have exited.
detector_messages::HostSuspected silence_at(const ShardState& shard, const HeartbeatTarget& row,
                                            Duration step) {
  return {.at = shard.members.endpoint(row.slot), .since = row.counted_since, .step = step};
}

// Returns true if the observer has waited long enough for an ack, and may request a quorum probe.
bool is_probe_due(const HeartbeatTarget& row, Instant now, Duration step) {
  return step > Duration::zero() && !row.disarmed && row.decided_at == Instant{} &&
         row.sent >= heartbeat_attempts && now >= row.next_probe &&
         now - row.counted_since >= heartbeat_attempts * step - wheel_step;
}

// Returns the time until the next retry. A silence that cannot lead to a probe soon gets pings at
// the regular rate.
Duration retry_interval(const HeartbeatTarget& row, Duration step) {
  const Duration period = requested_time(row) / 4;
  if (!has_acked(row) && row.sent >= unverified_pings) return requested_time(row);
  if (row.sent > heartbeat_attempts || step == Duration::zero()) return period;
  return has_acked(row) ? step : std::min(step, period);
}

// Call for a live member. If this observer had declared it dead, it has refuted the verdict.
void resync_if_refuted(DetectorState& detector, Instant now, HeartbeatTarget& row) {
  if (row.decided_at == Instant{} || row.time.dry_run) return;
  row.decided_at = {};
  resync_recovered_host(detector, now, row.slot);
}

// Handles a direct ack, to a heartbeat or to a quorum probe.
void on_direct_ack(DetectorState& detector, Instant now, HeartbeatTarget& row, bool first_ping) {
  ShardState& shard = detector.shard;
  const Duration gap = now - row.silent_since;
  // A refutation restarts `sent`, but only this ack ends the isolation that the silence has shown.
  const bool unusual = (row.sent >= heartbeat_attempts && gap > 2 * row.round_trip) ||
                       row.broken == PathState::unreachable;
  if (row.silent_since != Instant{} && !first_ping && has_acked(row) && !row.restarts)
    send_to_shard(detector, now, shard_zero,
                  detector_messages::HeartbeatGap{row.silent_since, now});
  if (row.silent_since != Instant{}) measure_path(row, now, first_ping);
  if (row.acks < 255) ++row.acks;
  row.measured_at = shard.members.endpoint(row.slot);
  if (row.shares_address()) record_host_ack(detector, now, shard.members.endpoint(row.slot));
  if (!is_exposed(shard.members.state(row.slot))) return;
  if (unusual && row.acks > 1) {
    const bool would_have_failed = row.time.dry_run && row.decided_at != Instant{};
    shard.report.trace(
        now, would_have_failed ? TraceKind::dry_run_failure : TraceKind::heartbeat_resumed,
        {.name = shard.members.name(row.slot), .number = static_cast<std::uint64_t>(gap.count())},
        shard.counters);
    // The outage that lost the first ping may also have lost all gossip of the suspicion.
    if (!first_ping && !row.time.dry_run && shard.members.state(row.slot) == MemberState::suspect)
      notify_suspect(detector, now, row.slot);
  }
  if (row.sent > 1 && row.acks > 1) row.longest = std::max(row.longest, gap);
  cancel_probe(detector, now, row);
  resync_if_refuted(detector, now, row);
  row.decided_at = row.next_probe = {};
  row.sent = row.failed_attempts = 0;
  row.disarmed = row.lost = false;
  row.broken = PathState::healthy;
  report_path(detector, now, row);
  schedule_regular_heartbeat(detector, now, row);
}

// `outside_voters` support the verdict without being members of this cluster.
void declare_target_dead(DetectorState& detector, Instant now, HeartbeatTarget& row,
                         const QuorumOutcome& outcome, std::uint32_t outside_voters = 0) {
  ShardState& shard = detector.shard;
  row.decided_at = now;
  if (row.time.dry_run) {
    ++shard.counters.heartbeat_failures_dry_run;
    return;
  }
  const bool exited = outcome.key.reason == QuorumReason::process_exit;
  const Dead dead{.incarnation = shard.members.incarnation(row.slot),
                  .node = shard.members.name(row.slot),
                  .from = shard.representative_name(),
                  .partial = !exited && is_partial(outcome.tally, shard.nodes())};
  ++(exited ? shard.counters.process_exits_detected : shard.counters.heartbeat_failures);
  shard.report.trace(now, exited ? TraceKind::process_ended : TraceKind::heartbeat_failed,
                     {.name = dead.node, .number = outcome.tally.replied + outside_voters},
                     shard.counters);
  if (outcome.result != QuorumResult::gone)
    return apply_unconfirmed_death(detector.membership, now, dead);
  suspect_host(detector, now,
               silence_at(shard, row, exited ? Duration::zero() : step_of(detector, now, row)));
  apply_dead(detector.membership, now, dead, 0);
}

// The first retry starts at once, because the verdicts of other observers may have removed silent
// voters in the meantime.
void retry_probe_later(HeartbeatTarget& row, Instant now) {
  if (row.failed_attempts < failed_attempts_max) ++row.failed_attempts;
  const Duration backoff = row.failed_attempts < 2
                               ? Duration::zero()
                               : Backoff{requested_time(row)}.delay(row.failed_attempts - 2u);
  const bool gives_up = !has_acked(row) && row.failed_attempts == failed_attempts_max;
  row.next_probe = now + (gives_up ? unverified_probe_interval : backoff);
}

}  // namespace

DetectTime detect_time(const ShardState& shard, Slot slot) {
  if (shard.options.plain_memberlist()) return {};  // the metadata does not hold tags
  if (is_detect_exempt(shard.members.meta(slot), shard.options.swim.detect_exempt)) return {};
  const SwimOptions& swim = shard.options.swim;
  // A dry run for the other members must not end the default detection.
  const bool has_default = !swim.detect_others.is_enforced() &&
                           (shard.members.versions(slot).abilities & ability_heartbeats) != 0;
  const DetectTime own =
      detect_time_of(shard.members.meta(slot), has_default ? swim.detect_default : DetectTime());
  return own ? own : swim.detect_others;
}

void start_heartbeats(DetectorState& detector, Instant now, HeartbeatTarget& row, bool sooner) {
  if (row.probing()) return;
  const bool armed = detector.shard.wheel.armed(detector.heartbeat_timer(row));
  if (!armed && !has_acked(row) && replaces_observers(detector, now))
    return schedule_heartbeat(detector, row, now);
  if (sooner || !armed) schedule_regular_heartbeat(detector, now, row);
}

void stop_heartbeats(DetectorState& detector, Instant now, HeartbeatTarget& row) {
  suspend_heartbeats(detector, now, row);
  row.silent_since = {};
  detector.shard.wheel.cancel(detector.heartbeat_timer(row));
}

void suspend_heartbeats(DetectorState& detector, Instant now, HeartbeatTarget& row) {
  cancel_probe(detector, now, row);
  withdraw_path_report(detector, now, row);
  // Members come and go behind a gateway, and a member that has left may start again.
  row.restarts |=
      row.shares_address() || (is_current(detector.shard.members, row) &&
                               detector.shard.members.state(row.slot) == MemberState::left);
  row.sent = row.failed_attempts = 0;
  row.next_probe = {};
  row.broken = PathState::healthy;
  if (row.time) schedule_heartbeat(detector, row, now + std::max(row.time.within, dead_notice_min));
}

void resume_heartbeats(DetectorState& detector, Instant now, HeartbeatTarget& row) {
  row.acks_while_dead = 0;
  row.returned_at = now;
  if (!row.time) return;
  row.disarmed = true;
  schedule_heartbeat(detector, row, now);
}

void heartbeat_due(DetectorState& detector, Instant now, std::uint32_t index) {
  ShardState& shard = detector.shard;
  HeartbeatTarget& row = detector.heartbeats.at(index);
  if (!row.used || !row.time || !is_current(shard.members, row)) return;
  const MemberState state = shard.members.state(row.slot);
  if (state == MemberState::dead) return notify_dead_member(detector, now, row);
  if (!is_exposed(state)) return;
  resync_if_refuted(detector, now, row);
  const Duration step = step_of(detector, now, row);
  // Acks that are missed while the shard stalls or is overloaded prove nothing.
  const bool late = now - row.due > step + wheel_step;
  const bool probe_due = is_probe_due(row, now, step);
  const bool overloaded = probe_due && (shard.is_overloaded() || !gossip_queue_drains(shard));
  if (row.probing() || overloaded || (probe_due && late)) {
    cancel_probe(detector, now, row);
    row.sent = 0;
  } else if (probe_due) {
    // The probe may have to wait for its turn, and one ack would make it unnecessary.
    if (now - row.pinged > 2 * step) send_heartbeat(detector, now, row);
    if (row.shares_address() && !row.time.dry_run &&
        !admit_member_probe(detector, now, silence_at(shard, row, step))) {
      return schedule_heartbeat(detector, row, now + step);
    }
    return request_probe(detector, now, row, QuorumReason::missed_heartbeats, step);
  } else if (late && row.sent <= heartbeat_attempts) {
    row.sent = 0;
  }
  send_heartbeat(detector, now, row);
  report_path(detector, now, row);
  // Count from the due time, so that the rounding of the wheel does not accumulate.
  schedule_heartbeat(detector, row,
                     std::max(row.due, now - wheel_step) + retry_interval(row, step));
}

void apply_heartbeat_ack(DetectorState& detector, Instant now, const Ack& ack) {
  ShardState& shard = detector.shard;
  HeartbeatTarget* const row = detector.heartbeats.row_for_ack(ack.sequence);
  if (row == nullptr || !row->time || !is_current(shard.members, *row)) {
    ++shard.counters.acks_unmatched;
    return;
  }
  ++shard.counters.acks_received;
  if (row->silent_since == Instant{}) return;  // a further ack to the same heartbeat
  if (shard.members.state(row->slot) == MemberState::dead &&
      row->acks_while_dead < acks_while_dead_max) {
    // Wait briefly, because the refutation may follow the ack.
    if (++row->acks_while_dead == 1) schedule_heartbeat(detector, *row, now + row->time.within / 4);
  }
  if (ack.payload.size() == sizeof row->run) {
    const std::uint32_t run = Reader(ack.payload).u32();
    // The liveness connection to a host that has rebooted is still open here.
    if (run != row->run && row->last_ack != Instant{}) observe_at_once(detector, now, row->slot);
    note_run(*row, run);
  }
  on_direct_ack(detector, now, *row, !HeartbeatTable::is_retry(ack.sequence));
}

void apply_liveness_closed(DetectorState& detector, Instant now,
                           const detector_messages::LivenessClosed& closed) {
  const ShardState& shard = detector.shard;
  HeartbeatTarget* const row = detector.heartbeats.find(shard.members, closed.member);
  if (row == nullptr || !row->time.is_enforced()) return;
  row->restarts |= closed.process_exited;
  row->has_exited |= closed.process_exited && !closed.inferred;
  if (!is_exposed(shard.members.state(row->slot))) return;
  if (closed.process_exited) {
    if (row->probing() && row->probe.reason == QuorumReason::process_exit) return;
    cancel_probe(detector, now, *row);
    // A firewall can refuse the connection to a member that is running. An inferred exit therefore
    // waits half of the detection time, in three rounds, while this node takes over further
    // members.
    const Duration step_max = requested_time(*row) / 6;
    const Duration floor = closed.inferred ? step_max : wheel_step;
    if (closed.inferred) lose_successor(detector, now, *row);
    return request_probe(detector, now, *row, QuorumReason::process_exit,
                         std::max({floor, row->round_trip, closed.round_trip}), step_max);
  }
  if (!row->probing() && row->sent == 0) schedule_heartbeat(detector, *row, now);
}

void apply_heartbeat_outcome(DetectorState& detector, Instant now, const QuorumOutcome& outcome) {
  ShardState& shard = detector.shard;
  HeartbeatTarget* const row = detector.heartbeats.find(shard.members, outcome.key.member);
  if (row == nullptr || row->probe != outcome.key) return;
  row->probe = {};
  const bool exited = outcome.key.reason == QuorumReason::process_exit;
  row->voters = static_cast<std::uint16_t>(outcome.tally.voters);
  row->voters_replied = static_cast<std::uint16_t>(outcome.tally.replied);
  schedule_heartbeat(detector, *row, now);
  if (outcome.result == QuorumResult::alive) {
    if (outcome.path == PathState::healthy) return on_direct_ack(detector, now, *row, false);
    row->disarmed = true;
    // The direct acks in such short rounds may simply be slower, so only heartbeats judge the path.
    if (!exited) row->broken = outcome.path;
    row->relay = outcome.relay;
    return;
  }
  // A new incarnation shows that the member was running after the probe began.
  if (shard.members.incarnation(row->slot) != row->probed_incarnation ||
      (!exited && !is_keeping_up(shard, now))) {
    if (!has_acked(*row)) retry_probe_later(*row, now);
    row->sent = 0;
    return;
  }
  if (outcome.result == QuorumResult::deferred) {
    return schedule_heartbeat(detector, *row,
                              now + std::max(requested_time(*row) / 16, dead_notice_min / 4));
  }
  if (outcome.result == QuorumResult::gone || exited)
    return declare_target_dead(detector, now, *row, outcome);
  retry_probe_later(*row, now);
  row->broken = PathState::unreachable;
  // If no voter replied, this node may be isolated, and it accuses no member.
  if (outcome.result != QuorumResult::no_majority || row->time.dry_run) return;
  if (row->suspected_in == row->silent_since) {
    // One silence raises one suspicion. If the member has refuted it, a peer still reaches it.
    if (shard.members.state(row->slot) == MemberState::suspect) return;
    row->disarmed = true;
    row->broken = PathState::indirect;
    row->relay = {};
    return;
  }
  apply_suspect(shard, now,
                {.incarnation = row->probed_incarnation,
                 .node = shard.members.name(row->slot),
                 .from = shard.representative_name()});
  // An overloaded shard ignores the suspicion.
  if (shard.members.state(row->slot) != MemberState::suspect) return;
  row->suspected_in = row->silent_since;
  lose_successor(detector, now, *row);
}

void apply_outside_verdict(DetectorState& detector, Instant now, NameHash member) {
  const MemberTable& members = detector.shard.members;
  HeartbeatTarget* const row = detector.heartbeats.find(members, member);
  if (row == nullptr || !row->time.is_enforced() || row->broken != PathState::unreachable ||
      !is_exposed(members.state(row->slot)) ||
      members.incarnation(row->slot) != row->probed_incarnation)
    return;
  declare_target_dead(detector, now, *row,
                      {.result = QuorumResult::gone, .tally = {row->voters, row->voters_replied}},
                      /*outside_voters=*/1);
}

}  // namespace starling
