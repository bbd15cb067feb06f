#include "core/detector/host_failure.h"

#include <algorithm>
#include <utility>

#include "core/base/backoff.h"
#include "core/detector/heartbeat.h"
#include "core/detector/quorum_probe.h"
#include "core/membership/membership.h"
#include "core/state/route.h"
#include "core/swim/rules.h"
#include "core/swim/versions.h"
#include "core/sync/sync.h"

namespace starling {

namespace {

using Phase = HostFailure::Phase;

constexpr std::uint32_t host_quorum_probes_max = 4;
constexpr Duration default_host_timeout = std::chrono::seconds(1);
// Members with a longer timeout are left to SWIM.
constexpr Duration host_timeout_max = std::chrono::seconds(2);

// Returns how long the address must be unresponsive before this member is declared dead.
Duration host_timeout_for(const ShardState& shard, const HostFailure& failure, Slot slot) {
  const DetectTime time = detect_time(shard, slot);
  if (time.dry_run || is_detect_exempt(shard.members.meta(slot), shard.options.swim.detect_exempt))
    return Duration::max();
  if (failure.step == Duration::zero()) return Duration::zero();
  return time ? time.within / 2 : default_host_timeout;
}

// Restarts the scan at the first row. One scan serves all addresses, in any phase.
void restart_host_scan(DetectorState& detector, Instant now) {
  ShardState& shard = detector.shard;
  detector.host_failures.next = Slot{0};
  shard.walks.cancel(detector.timer(DetectorTimer::host_failures));
  shard.wheel.arm(detector.timer(DetectorTimer::host_failures), now);
}

void probe_witness(DetectorState& detector, Instant now, HostFailure& failure) {
  ShardState& shard = detector.shard;
  // Lengthen the rounds so that the quorum probe lasts until the timeout.
  const Duration left = failure.since + failure.timeout - now;
  const detector_messages::QuorumRequest request{
      .key = {shard.members.hash(failure.witness), QuorumReason::host_failure, now},
      .at = failure.at,
      .step = std::max(failure.step, left / quorum_rounds_min + Duration(1))};
  failure.phase = Phase::asked;
  failure.probe = request.key;
  failure.probe_deadline = now + quorum_outcome_timeout(request);
  send_to_shard(detector, now, shard_zero, request);
}

void declare_host_failure(DetectorState& detector, Instant now, Slot slot) {
  ShardState& shard = detector.shard;
  ++shard.counters.host_failure_members;
  shard.report.trace(now, TraceKind::host_failed, {.name = shard.members.name(slot)},
                     shard.counters);
  apply_dead(detector.membership, now,
             {.incarnation = shard.members.incarnation(slot),
              .node = shard.members.name(slot),
              .from = shard.representative_name()},
             0);
}

// Called when the scan has covered the whole table.
void finish_host_scan(DetectorState& detector, Instant now) {
  bool again = false;
  for (HostFailure& failure : detector.host_failures.entries) {
    if (failure.phase == Phase::scanning) {
      // The witness's row may have been released since the scan passed it.
      const bool found =
          failure.witness != no_slot && detector.shard.members.occupied(failure.witness);
      found ? probe_witness(detector, now, failure) : void(failure = {});
    } else if (failure.phase == Phase::gone) {
      // Members with longer timeouts may remain.
      const bool all = failure.step == Duration::zero();
      failure.phase = all ? Phase::none : Phase::scanning;
      failure.witness = no_slot;
      again |= !all;
    }
  }
  if (again) restart_host_scan(detector, now);
}

HostActivity& activity_at(DetectorState& detector, const Endpoint& at) {
  auto& entries = detector.host_failures.activity;
  HostActivity& activity = entries[rank_of(at, detector.shard.options.seed) % entries.size()];
  if (!(activity.at == at)) activity = {.at = at};
  return activity;
}

}  // namespace

void suspect_host(DetectorState& detector, Instant now,
                  const detector_messages::HostSuspected& suspected) {
  check_host_failure(detector, now, suspected);
  send_to_other_shards(detector, suspected);
}

void suspect_host_of(DetectorState& detector, Instant now, Slot dead) {
  const ShardState& shard = detector.shard;
  const DetectTime time = detect_time(shard, dead);
  if ((shard.members.versions(dead).abilities & ability_heartbeats) == 0 || !time.is_enforced())
    return;
  // In a mass failure, half of the entries stay free for the gateways that this node observes.
  const auto& entries = detector.host_failures.entries;
  const auto is_free = [now](const HostFailure& entry) {
    return entry.phase == Phase::none ||
           (entry.phase == Phase::asked && now > entry.probe_deadline);
  };
  if (std::ranges::count_if(entries, is_free) <= std::ssize(entries) / 2) return;
  // This node may never have measured the path.
  const Duration step = std::max(time.within, default_host_timeout) / steps_per_detect_time;
  suspect_host(detector, now, {.at = shard.members.endpoint(dead), .since = now, .step = step});
}

void record_host_ack(DetectorState& detector, Instant now, const Endpoint& at) {
  activity_at(detector, at) = {.at = at, .acked = now};
}

bool admit_member_probe(DetectorState& detector, Instant now,
                        const detector_messages::HostSuspected& suspected) {
  HostActivity& activity = activity_at(detector, suspected.at);
  if (activity.acked > suspected.since) return true;
  if (now < activity.probed_until) return false;
  activity.probed_until = now + rounds_without_reply * suspected.step;
  suspect_host(detector, now, suspected);
  return true;
}

void check_host_failure(DetectorState& detector, Instant now,
                        const detector_messages::HostSuspected& suspected) {
  auto& failures = detector.host_failures.entries;
  for (HostFailure& failure : failures) {
    if (failure.phase == Phase::asked && now > failure.probe_deadline) failure = {};
  }
  const auto known = std::ranges::find_if(failures, [&](const HostFailure& failure) {
    return failure.phase != Phase::none && failure.at == suspected.at;
  });
  const bool gone = suspected.step == Duration::zero();
  if (known != failures.end() && !gone) return;
  const auto failure = known != failures.end()
                           ? known
                           : std::ranges::find(failures, Phase::none, &HostFailure::phase);
  if (failure == failures.end()) return;
  *failure = {.phase = gone ? Phase::gone : Phase::scanning,
              .at = suspected.at,
              .since = suspected.since,
              .step = suspected.step,
              .witness = no_slot};
  restart_host_scan(detector, now);
}

void resync_recovered_host(DetectorState& detector, Instant now, Slot returned) {
  ShardState& shard = detector.shard;
  if (!speaks_extensions(shard.members.versions(returned))) return;  // Serf has no gateways
  HostFailures& host_failures = detector.host_failures;
  const Endpoint at = shard.members.endpoint(returned);
  if (at == host_failures.redialed && now - host_failures.redialed_at < default_host_timeout)
    return;
  host_failures.redialed = at;
  host_failures.redialed_at = now;
  dial_again(detector.sync, now, at);
}

void host_failure_due(DetectorState& detector, Instant now) {
  ShardState& shard = detector.shard;
  const Instant soon = now + std::chrono::milliseconds(1);
  const TimerId timer = detector.timer(DetectorTimer::host_failures);
  // Do not declare deaths faster than urgent updates can be sent.
  if (shard.urgency.count > 0) {
    const bool sending = shard.walks.pending(detector.timer(DetectorTimer::urgent_more));
    return sending ? shard.walks.resume(timer) : shard.wheel.arm(timer, soon);
  }
  HostFailures& host_failures = detector.host_failures;
  const std::uint32_t end = to_number(shard.members.slots_end());
  std::uint32_t row = to_number(host_failures.next);
  Slice slice(shard.walks);
  for (; row < end && slice.take(row_cost::read); ++row) {
    const Slot slot{row};
    if (!shard.members.occupied(slot) || !is_exposed(shard.members.state(slot))) continue;
    const Endpoint& at = shard.members.endpoint(slot);
    for (HostFailure& failure : host_failures.entries) {
      if (failure.phase == Phase::none || !(failure.at == at) || shard.is_self(slot)) continue;
      const Duration timeout = host_timeout_for(shard, failure, slot);
      if (timeout > host_timeout_max) continue;
      if (failure.phase == Phase::scanning &&
          (failure.witness == no_slot || timeout < failure.timeout)) {
        failure.witness = slot;
        failure.timeout = timeout;
      }
      if (failure.phase != Phase::gone || timeout > failure.timeout) continue;
      slice.charge(row_cost::remove);
      declare_host_failure(detector, now, slot);
      break;
    }
  }
  host_failures.next = Slot{row};
  if (row < end) return shard.resume_walk(timer, slice, soon);
  finish_host_scan(detector, now);
}

void apply_host_outcome(DetectorState& detector, Instant now,
                        const detector_messages::QuorumOutcome& outcome) {
  for (HostFailure& failure : detector.host_failures.entries) {
    if (failure.phase != Phase::asked || failure.probe != outcome.key) continue;
    if (outcome.result == QuorumResult::alive && outcome.path == PathState::healthy)
      record_host_ack(detector, now, failure.at);
    // The voters or this node may have been busy. Retry with longer rounds.
    const bool undecided =
        outcome.result == QuorumResult::inconclusive || outcome.result == QuorumResult::deferred;
    const bool again = undecided && ++failure.inconclusive < host_quorum_probes_max;
    if (again) failure.step = Backoff{}.after(failure.step);
    failure.timeout = now - failure.since;  // the proven duration of the outage
    failure.phase = outcome.result == QuorumResult::gone ? Phase::gone
                    : again                              ? Phase::scanning
                                                         : Phase::none;
    failure.witness = no_slot;
    if (failure.phase == Phase::none) continue;
    // A deferred probe would be deferred again at once.
    restart_host_scan(detector,
                      outcome.result == QuorumResult::deferred ? now + failure.step : now);
  }
}

void cancel_host_failure(DetectorState& detector, Instant now, const Endpoint& at) {
  for (HostFailure& failure : detector.host_failures.entries) {
    if (failure.phase == Phase::none || !(failure.at == at)) continue;
    const HostFailure ended = std::exchange(failure, {});
    if (ended.phase == Phase::asked)
      send_to_shard(detector, now, shard_zero, detector_messages::QuorumCancel{ended.probe});
  }
}

}  // namespace starling
