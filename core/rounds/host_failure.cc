#include "core/rounds/host_failure.h"

#include <algorithm>

#include "core/exchange/reconnect.h"
#include "core/members/dead.h"
#include "core/node/urgent_queue.h"
#include "core/rounds/quorum_probe.h"
#include "core/swim/rules.h"
#include "core/swim/versions.h"

namespace starling {

namespace {

using Phase = HostFailure::Phase;

// Limits on the rows scanned and the deaths declared in one poll: tens of microseconds of work.
constexpr std::uint32_t rows_per_poll = 8'192;
constexpr std::uint32_t deaths_per_poll = 128;
constexpr std::uint8_t quorum_steps = 5;
constexpr std::uint32_t host_quorum_probes_max = 4;
constexpr Duration default_host_timeout = std::chrono::seconds(1);
// Members with a longer timeout are left to SWIM.
constexpr Duration host_timeout_max = std::chrono::seconds(2);

// Returns how long the address must be unresponsive before this member is declared dead.
Duration host_timeout_for(const ShardState& shard, const HostFailure& failure, Slot slot) {
  const DetectTime time = detect_time(shard, slot);
  if (time.dry_run) return Duration::max();
  if (failure.step == Duration::zero()) return Duration::zero();
  return time ? time.within / 2 : default_host_timeout;
}

// Restarts the scan at the first row. One scan serves all addresses, in any phase.
void restart_host_scan(ShardState& shard, Instant now) {
  shard.host_failures.next = Slot{0};
  shard.wheel.arm(timer(FixedTimer::host_failures), now);
}

void probe_witness(ShardState& shard, Instant now, HostFailure& failure) {
  // Stretch the steps so that the quorum probe lasts until the timeout.
  const Duration left = failure.since + failure.timeout - now;
  const bool started =
      start_quorum_probe(shard, now,
                         {.accused = failure.witness,
                          .reason = QuorumReason::host_failure,
                          .step_length = std::max(failure.step, left / quorum_steps + Duration(1)),
                          .steps = quorum_steps});
  failure.phase = started ? Phase::asked : Phase::none;
}

void declare_host_failure(ShardState& shard, Instant now, Slot slot) {
  ++shard.counters.host_failure_members;
  shard.report.trace(now, TraceKind::host_failed, {.name = shard.members.name(slot)},
                     shard.counters);
  apply_dead(shard, now,
             {.incarnation = shard.members.incarnation(slot),
              .node = shard.members.name(slot),
              .from = shard.representative_name()},
             0);
}

// Called when the scan has covered the whole table.
void finish_host_scan(ShardState& shard, Instant now) {
  bool again = false;
  for (HostFailure& failure : shard.host_failures.entries) {
    if (failure.phase == Phase::scanning) {
      failure.witness != no_slot ? probe_witness(shard, now, failure) : void(failure = {});
    } else if (failure.phase == Phase::gone) {
      // Members with longer timeouts may remain.
      const bool all = failure.step == Duration::zero();
      failure.phase = all ? Phase::none : Phase::scanning;
      failure.witness = no_slot;
      again |= !all;
    }
  }
  if (again) restart_host_scan(shard, now);
}

}  // namespace

void check_host_failure(ShardState& shard, Instant now,
                        const shard_messages::HostSuspected& suspected) {
  auto& failures = shard.host_failures.entries;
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
  restart_host_scan(shard, now);
}

void resync_recovered_host(ShardState& shard, Instant now, Slot returned) {
  if (!speaks_extensions(shard.members.versions(returned))) return;  // Serf has no gateways
  HostFailures& host_failures = shard.host_failures;
  const Endpoint at = shard.members.endpoint(returned);
  if (at == host_failures.redialed && now - host_failures.redialed_at < default_host_timeout)
    return;
  host_failures.redialed = at;
  host_failures.redialed_at = now;
  dial_again(shard, now, at);
}

void host_failure_due(ShardState& shard, Instant now) {
  const Instant soon = now + std::chrono::milliseconds(1);
  // Do not declare deaths faster than urgent updates can be sent.
  if (shard.urgency.count > 0) return shard.wheel.arm(timer(FixedTimer::host_failures), soon);
  HostFailures& host_failures = shard.host_failures;
  const std::uint32_t end = to_number(shard.members.slots_end());
  std::uint32_t row = to_number(host_failures.next);
  std::uint32_t deaths = 0;
  for (std::uint32_t scanned = 0; row < end && scanned < rows_per_poll && deaths < deaths_per_poll;
       ++scanned, ++row) {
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
      ++deaths;
      declare_host_failure(shard, now, slot);
      break;
    }
  }
  host_failures.next = Slot{row};
  if (row < end) return shard.wheel.arm(timer(FixedTimer::host_failures), soon);
  finish_host_scan(shard, now);
}

void host_failure_on_result(ShardState& shard, Instant now, Slot witness, QuorumResult result) {
  for (HostFailure& failure : shard.host_failures.entries) {
    if (failure.phase != Phase::asked || failure.witness != witness) continue;
    // If the witness has been declared dead in the meantime, look for another one.
    const bool is_live =
        shard.members.occupied(witness) && is_exposed(shard.members.state(witness));
    // The voters may have been busy. Retry with longer steps.
    const bool again = is_live && result == QuorumResult::inconclusive &&
                       ++failure.inconclusive < host_quorum_probes_max;
    if (again) failure.step *= 2;
    failure.timeout = now - failure.since;  // the proven duration of the outage
    failure.phase = result == QuorumResult::gone ? Phase::gone
                    : is_live && !again          ? Phase::none
                                                 : Phase::scanning;
    failure.witness = no_slot;
    if (failure.phase != Phase::none) restart_host_scan(shard, now);
  }
}

}  // namespace starling
