#include "core/detector/detector.h"

#include <bit>

#include "core/detector/deaths.h"
#include "core/detector/heartbeat.h"
#include "core/detector/host_failure.h"
#include "core/detector/liveness_accept.h"
#include "core/detector/liveness_dial.h"
#include "core/detector/path.h"
#include "core/detector/probe_index.h"
#include "core/detector/quorum_probe.h"
#include "core/detector/successors.h"
#include "core/detector/suspicion_timeout.h"
#include "core/detector/urgent.h"
#include "core/detector/verdicts.h"
#include "core/detector/voters.h"
#include "core/state/route.h"
#include "core/swim/rules.h"

namespace starling {

namespace {

// Returns the heartbeat row of the member in `slot`, or nullptr if this shard does not observe it.
template <class State>
auto* observed_row(State& detector, Slot slot) {
  auto* const row = detector.heartbeats.find(slot);
  return row != nullptr && is_current(detector.shard.members, *row) ? row : nullptr;
}

}  // namespace

std::uint32_t Detector::timer_count(const CapacityOptions& capacity) {
  return DetectorTimers(capacity, 0).end;
}

std::size_t Detector::footprint(const EngineOptions& options) {
  return DetectorState::footprint(options);
}

Detector::Detector(Arena& arena, ShardState& shard, const DetectorDependencies& uses,
                   std::uint32_t first_timer)
    : state_(arena, shard, uses, first_timer) {
  shard.listener = this;
}

void Detector::start(Instant now) {
  ShardState& shard = state_.shard;
  const Duration interval = shard.options.swim.probe_interval;
  state_.probing.tick_due = now + interval;
  if (interval <= Duration::zero()) return;
  shard.wheel.arm(state_.timer(DetectorTimer::probe_tick), now + interval);
  shard.wheel.arm(state_.timer(DetectorTimer::successors),
                  now + std::min<Duration>(interval, std::chrono::seconds(1)));
}

void Detector::on_timer(Instant now, TimerId id) {
  const DetectorTimers& ranges = state_.timers;
  const auto number = static_cast<std::uint32_t>(id);
  if (number < ranges.quorum_probes) {
    on_fixed_timer(now, static_cast<DetectorTimer>(number - ranges.first));
  } else if (number < ranges.relays) {
    quorum_probe_due(state_, now, number - ranges.quorum_probes);
  } else if (number < ranges.probes) {
    relay_due(state_, now, number - ranges.relays);
  } else if (number < ranges.heartbeats) {
    probe_stage_due(state_, now, state_.shard.hosted.at(number - ranges.probes));
  } else if (number < ranges.suspicions) {
    heartbeat_due(state_, now, number - ranges.heartbeats);
  } else {
    suspicion_due(state_, now, Slot{number - ranges.suspicions});
  }
}

void Detector::on_fixed_timer(Instant now, DetectorTimer id) {
  switch (id) {
    case DetectorTimer::probe_tick:
      return probe_ticks(state_, now);
    case DetectorTimer::successors:
      return refresh_successors(state_, now);
    case DetectorTimer::successors_more:
      return continue_successor_rebuild(state_, now);
    case DetectorTimer::urgent:
      return urgent_due(state_, now);
    case DetectorTimer::urgent_more:
      return;  // end_poll() continues the work
    case DetectorTimer::host_failures:
      return host_failure_due(state_, now);
    case DetectorTimer::liveness_connections:
      return liveness_due(state_, now);
    case DetectorTimer::address_scan:
      return address_scan_due(state_, now);
    case DetectorTimer::death_repeats:
      return repeat_deaths(state_, now);
    case DetectorTimer::verdicts:
      return verdicts_due(state_, now);
    case DetectorTimer::count:
      return;
  }
}

void Detector::end_poll(Instant now) {
  urgent_tick(state_, now);
  notify_lone_successors(state_, now);
}

void Detector::on_ping(Instant now, const Ping& ping, const PingOrigin& origin) {
  apply_ping(state_, now, ping, origin);
}

void Detector::on_indirect_ping(Instant now, const IndirectPing& ping, const PingOrigin& origin) {
  apply_indirect_ping(state_, now, ping, origin);
  report_progress(state_.shard, now, ping, origin.from);
}

void Detector::ping(Instant now, std::uint64_t request_id, const commands::PingMember& command) {
  ping_by_datagram(state_, now, request_id, command);
}

void Detector::confirm_failure(Instant now, const commands::ConfirmFailure& command) {
  const NameHash member = hash_name(command.name);
  if (!command.unobserved) return apply_outside_verdict(state_, now, member);
  ShardState& shard = state_.shard;
  const std::optional<Slot> slot = shard.members.find(member, command.name);
  if (!slot || shard.is_self(*slot)) return;
  receive_verdict(state_, now,
                  {.incarnation = shard.members.incarnation(*slot),
                   .node = command.name,
                   .from = shard.representative_name(),
                   .partial = true});
}

void Detector::on_progress(Instant now, const ProgressReport& report) {
  apply_progress_report(state_, now, report);
}

void Detector::on_ack(Instant now, const Ack& ack, const Endpoint& from) {
  if (is_quorum_ack(ack.sequence)) return apply_quorum_ack(state_, now, ack.sequence, from);
  if (HeartbeatTable::is_ack(ack.sequence)) return apply_heartbeat_ack(state_, now, ack);
  apply_ack(state_, now, ack);
}

void Detector::on_nack(const Nack& nack) {
  apply_nack(state_, nack);
}

void Detector::on_dead(Instant now, const Dead& dead) {
  receive_verdict(state_, now, dead);
}

bool Detector::on_stream(Instant now, const StreamEvent& event) {
  return is_accepted(event.stream) ? apply_inbound_liveness_event(state_, event)
                                   : apply_liveness_event(state_, now, event);
}

void Detector::on_shard_message(Instant now, ShardId from, Bytes record) {
  apply_detector_record(state_, now, from, record);
}

void Detector::explain(Slot slot, Explanation& explanation) const {
  explanation.detect = detect_time(state_.shard, slot);
  const HeartbeatTarget* const row = observed_row(state_, slot);
  if (row == nullptr || !row->time) return;
  explanation.observed = true;
  explanation.last_ack = row->last_ack;
  explanation.round_trip = row->round_trip;
  explanation.longest_heartbeat_gap = row->longest;
  explanation.decided_at = row->decided_at;
  explanation.voters = row->voters;
  explanation.voters_responded = row->voters_replied;
  if (!is_exposed(state_.shard.members.state(slot))) return;
  explanation.path = path_state(*row);
  explanation.detect_in_effect = detect_time_in_effect(*row);
  // Loss is measured on acks, and a broken path has none.
  const auto retried = static_cast<std::uint32_t>(std::popcount(row->retried));
  explanation.heartbeat_loss_percent = row->broken != PathState::healthy ? 100 : retried * 100 / 32;
  if (row->broken == PathState::indirect) explanation.relay = row->relay;
}

void Detector::on_member_alive(Instant now, Slot slot, const AliveChange& change) {
  queue_successor_check(state_, slot);
  const Endpoint& at = state_.shard.members.endpoint(slot);
  if (change.returned) cancel_host_failure(state_, now, at);
  if (change.joined) observe_at_once(state_, now, slot);
  HeartbeatTarget* const row = change.joined ? observed_row(state_, slot) : nullptr;
  if (row == nullptr) return;
  if (row->measured_at != at) forget_path(*row);
  if (change.returned) resume_heartbeats(state_, now, *row);
}

void Detector::on_versions_changed(Slot slot) {
  queue_successor_check(state_, slot);
}

void Detector::on_member_gone(Instant now, Slot slot, bool confirmed) {
  if (state_.shard.members.state(slot) == MemberState::dead) {
    record_death(state_, now, slot, confirmed);
    if (confirmed) suspect_host_of(state_, now, slot);
  }
  if (HeartbeatTarget* const row = observed_row(state_, slot)) {
    suspend_heartbeats(state_, now, *row);
    if (state_.shard.members.state(slot) == MemberState::dead) lose_successor(state_, now, *row);
  }
}

void Detector::on_suspicion_deadline(Instant now, Slot slot, Instant ends) {
  schedule_suspicion(state_, now, slot, ends);
}

void Detector::on_suspicion_end(Instant now, Slot slot) {
  cancel_suspicion(state_, now, slot);
}

void Detector::on_unhost(Hosted& member) {
  end_probe(state_, member);
  if (member.slot != no_slot) queue_successor_check(state_, member.slot);
}

void Detector::on_stream_ping_acked(Instant now, SequenceNumber sequence) {
  if (is_quorum_ack(sequence)) return apply_quorum_stream_ack(state_, now, sequence);
  send_to_shard(state_, now, owner_of(state_.shard, sequence),
                detector_messages::StreamPingAcked{.probe = sequence});
}

void Detector::on_key_removed() {
  close_inbound_liveness(state_);
}

bool Detector::on_liveness_hello(const LivenessStream& stream) {
  return accept_liveness(state_, stream);
}

}  // namespace starling
