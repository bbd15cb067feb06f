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
constexpr Duration patience_with_others = std::chrono::seconds(1);
// Members with a longer timeout are left to SWIM.
constexpr Duration patience_max = std::chrono::seconds(2);

// Returns how long the address must be unresponsive before this member is declared dead.
Duration patience_with(const ShardState& shard, const HostFailure& failure, Slot slot) {
  const DetectTime time = detect_time(shard, slot);
  if (time.dry_run) return Duration::max();
  if (failure.step == Duration::zero()) return Duration::zero();
  return time ? time.within / 2 : patience_with_others;
}

// Restarts the scan at the first row. One scan serves all addresses, in any phase.
void search_again(ShardState& shard, Instant now) {
  shard.host_failures.next = Slot{0};
  shard.wheel.arm(timer(FixedTimer::host_failures), now);
}

void call_witness(ShardState& shard, Instant now, HostFailure& failure) {
  // Stretch the steps so that the quorum probe lasts until the timeout.
  const Duration left = failure.since + failure.patience - now;
  const bool called =
      start_quorum_probe(shard, now,
                         {.accused = failure.witness,
                          .reason = QuorumReason::host_failure,
                          .step_length = std::max(failure.step, left / quorum_steps + Duration(1)),
                          .steps = quorum_steps});
  failure.phase = called ? Phase::asked : Phase::none;
}

void declare_host_failure(ShardState& shard, Instant now, Slot slot) {
  ++shard.counters.host_failure_members;
  shard.report.trace(now, TraceKind::host_failed, {.name = shard.members.name(slot)},
                     shard.counters);
  apply_dead(shard, now,
             {.incarnation = shard.members.incarnation(slot),
              .node = shard.members.name(slot),
              .from = shard.speaker_name()},
             0);
}

// Called when the scan has covered the whole table.
void search_ended(ShardState& shard, Instant now) {
  bool again = false;
  for (HostFailure& failure : shard.host_failures.entries) {
    if (failure.phase == Phase::sought) {
      failure.witness != no_slot ? call_witness(shard, now, failure) : void(failure = {});
    } else if (failure.phase == Phase::gone) {
      // Members with longer timeouts may remain.
      const bool all = failure.step == Duration::zero();
      failure.phase = all ? Phase::none : Phase::sought;
      failure.witness = no_slot;
      again |= !all;
    }
  }
  if (again) search_again(shard, now);
}

}  // namespace

void look_for_others_at(ShardState& shard, Instant now, const shard_messages::HostSuspected& fell) {
  auto& places = shard.host_failures.entries;
  const auto known = std::ranges::find_if(places, [&](const HostFailure& failure) {
    return failure.phase != Phase::none && failure.at == fell.at;
  });
  const bool gone = fell.step == Duration::zero();
  if (known != places.end() && !gone) return;
  const auto failure =
      known != places.end() ? known : std::ranges::find(places, Phase::none, &HostFailure::phase);
  if (failure == places.end()) return;
  *failure = {.phase = gone ? Phase::gone : Phase::sought,
              .at = fell.at,
              .since = fell.since,
              .step = fell.step,
              .witness = no_slot};
  search_again(shard, now);
}

void bring_back_others_at(ShardState& shard, Instant now, Slot returned) {
  if (!speaks_extensions(shard.members.versions(returned))) return;  // Serf has no gateways
  HostFailures& host_failures = shard.host_failures;
  const Endpoint at = shard.members.endpoint(returned);
  if (at == host_failures.redialed && now - host_failures.dialled_at < patience_with_others) return;
  host_failures.redialed = at;
  host_failures.dialled_at = now;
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
  for (std::uint32_t looked = 0; row < end && looked < rows_per_poll && deaths < deaths_per_poll;
       ++looked, ++row) {
    const Slot slot{row};
    if (!shard.members.occupied(slot) || !is_exposed(shard.members.state(slot))) continue;
    const Endpoint& at = shard.members.endpoint(slot);
    for (HostFailure& failure : host_failures.entries) {
      if (failure.phase == Phase::none || !(failure.at == at) || shard.is_self(slot)) continue;
      const Duration patience = patience_with(shard, failure, slot);
      if (patience > patience_max) continue;
      if (failure.phase == Phase::sought &&
          (failure.witness == no_slot || patience < failure.patience)) {
        failure.witness = slot;
        failure.patience = patience;
      }
      if (failure.phase != Phase::gone || patience > failure.patience) continue;
      ++deaths;
      declare_host_failure(shard, now, slot);
      break;
    }
  }
  host_failures.next = Slot{row};
  if (row < end) return shard.wheel.arm(timer(FixedTimer::host_failures), soon);
  search_ended(shard, now);
}

void place_judged(ShardState& shard, Instant now, Slot witness, QuorumResult finding) {
  for (HostFailure& failure : shard.host_failures.entries) {
    if (failure.phase != Phase::asked || failure.witness != witness) continue;
    // If the witness has been declared dead in the meantime, look for another one.
    const bool lives = shard.members.occupied(witness) && is_exposed(shard.members.state(witness));
    // The voters may have been busy. Retry with longer steps.
    const bool again =
        lives && finding == QuorumResult::unclear && ++failure.unclear < host_quorum_probes_max;
    if (again) failure.step *= 2;
    failure.patience = now - failure.since;  // the proven duration of the outage
    failure.phase = finding == QuorumResult::gone ? Phase::gone
                    : lives && !again             ? Phase::none
                                                  : Phase::sought;
    failure.witness = no_slot;
    if (failure.phase != Phase::none) search_again(shard, now);
  }
}

}  // namespace starling
