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

// Rows looked at in one turn, and members declared dead in it: some tens of microseconds.
constexpr std::uint32_t rows_per_poll = 8'192;
constexpr std::uint32_t deaths_per_poll = 128;
constexpr std::uint8_t quorum_steps = 5;
constexpr std::uint32_t host_quorum_probes_max = 4;
constexpr Duration patience_with_others = std::chrono::seconds(1);
// Whoever may be missed later is left to SWIM.
constexpr Duration patience_max = std::chrono::seconds(2);

// How long nobody must have answered at its address before a member there has failed.
Duration patience_with(const ShardState& shard, const HostFailure& place, Slot slot) {
  const DetectTime time = detect_time(shard, slot);
  if (time.dry_run) return Duration::max();
  if (place.step == Duration::zero()) return Duration::zero();
  return time ? time.within / 2 : patience_with_others;
}

// From the first row on, for those who are sought as well as for those who are gone.
void search_again(ShardState& shard, Instant now) {
  shard.host_failures.next = Slot{0};
  shard.wheel.arm(timer(FixedTimer::host_failures), now);
}

void call_witness(ShardState& shard, Instant now, HostFailure& place) {
  // The last question comes when the silence has lasted long enough.
  const Duration left = place.since + place.patience - now;
  const bool called =
      start_quorum_probe(shard, now,
                         {.accused = place.witness,
                          .charge = QuorumReason::place,
                          .step_length = std::max(place.step, left / quorum_steps + Duration(1)),
                          .steps = quorum_steps});
  place.phase = called ? Phase::asked : Phase::none;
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

// The whole table has been looked through.
void search_ended(ShardState& shard, Instant now) {
  bool again = false;
  for (HostFailure& place : shard.host_failures.places) {
    if (place.phase == Phase::sought) {
      place.witness != no_slot ? call_witness(shard, now, place) : void(place = {});
    } else if (place.phase == Phase::gone) {
      // There may be others who are to be missed later.
      const bool all = place.step == Duration::zero();
      place.phase = all ? Phase::none : Phase::sought;
      place.witness = no_slot;
      again |= !all;
    }
  }
  if (again) search_again(shard, now);
}

}  // namespace

void look_for_others_at(ShardState& shard, Instant now, const shard_messages::HostSuspected& fell) {
  auto& places = shard.host_failures.places;
  const auto known = std::ranges::find_if(places, [&](const HostFailure& place) {
    return place.phase != Phase::none && place.at == fell.at;
  });
  const bool gone = fell.step == Duration::zero();
  if (known != places.end() && !gone) return;
  const auto place =
      known != places.end() ? known : std::ranges::find(places, Phase::none, &HostFailure::phase);
  if (place == places.end()) return;
  *place = {.phase = gone ? Phase::gone : Phase::sought,
            .at = fell.at,
            .since = fell.since,
            .step = fell.step,
            .witness = no_slot};
  search_again(shard, now);
}

void bring_back_others_at(ShardState& shard, Instant now, Slot returned) {
  if (!speaks_extensions(shard.members.versions(returned))) return;  // only our kind has guests
  HostFailures& host_failures = shard.host_failures;
  const Endpoint at = shard.members.endpoint(returned);
  if (at == host_failures.dialled && now - host_failures.dialled_at < patience_with_others) return;
  host_failures.dialled = at;
  host_failures.dialled_at = now;
  dial_again(shard, now, at);
}

void host_failure_due(ShardState& shard, Instant now) {
  const Instant soon = now + std::chrono::milliseconds(1);
  // No faster than others can be told.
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
    for (HostFailure& place : host_failures.places) {
      if (place.phase == Phase::none || !(place.at == at) || shard.is_self(slot)) continue;
      const Duration patience = patience_with(shard, place, slot);
      if (patience > patience_max) continue;
      if (place.phase == Phase::sought && (place.witness == no_slot || patience < place.patience)) {
        place.witness = slot;
        place.patience = patience;
      }
      if (place.phase != Phase::gone || patience > place.patience) continue;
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
  for (HostFailure& place : shard.host_failures.places) {
    if (place.phase != Phase::asked || place.witness != witness) continue;
    // Somebody else was sooner with the witness: then there may be another one.
    const bool lives = shard.members.occupied(witness) && is_exposed(shard.members.state(witness));
    // Jurors may have been busy: the next ones get more time.
    const bool again =
        lives && finding == QuorumResult::unclear && ++place.unclear < host_quorum_probes_max;
    if (again) place.step *= 2;
    place.patience = now - place.since;  // so long a silence is proved, however late the search is
    place.phase = finding == QuorumResult::gone ? Phase::gone
                  : lives && !again             ? Phase::none
                                                : Phase::sought;
    place.witness = no_slot;
    if (place.phase != Phase::none) search_again(shard, now);
  }
}

}  // namespace starling
