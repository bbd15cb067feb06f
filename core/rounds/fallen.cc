#include "core/rounds/fallen.h"

#include <algorithm>

#include "core/exchange/reconnect.h"
#include "core/members/dead.h"
#include "core/node/urgent.h"
#include "core/rounds/jury.h"
#include "core/swim/rules.h"
#include "core/swim/versions.h"

namespace starling {

namespace {

using Phase = FallenPlace::Phase;

// Rows looked at in one turn, and members declared dead in it: some tens of microseconds.
constexpr std::uint32_t rows_a_turn = 8'192;
constexpr std::uint32_t deaths_a_turn = 128;
constexpr std::uint8_t jury_steps = 5;
constexpr std::uint32_t place_juries_max = 4;
constexpr Duration patience_with_others = std::chrono::seconds(1);
// Whoever may be missed later is left to SWIM.
constexpr Duration patience_max = std::chrono::seconds(2);

// How long nobody must have answered at its address before a member there has failed.
Duration patience_with(const Node& node, const FallenPlace& place, Slot slot) {
  const DetectTime time = detect_time(node, slot);
  if (time.trial) return Duration::max();
  if (place.step == Duration::zero()) return Duration::zero();
  return time ? time.within / 2 : patience_with_others;
}

// From the first row on, for those who are sought as well as for those who are gone.
void search_again(Node& node, Instant now) {
  node.fallen.next = Slot{0};
  node.wheel.arm(timer(FixedTimer::fallen), now);
}

void call_witness(Node& node, Instant now, FallenPlace& place) {
  // The last question comes when the silence has lasted long enough.
  const Duration left = place.since + place.patience - now;
  const bool called =
      call_jury(node, now,
                {.accused = place.witness,
                 .charge = Charge::place,
                 .step_length = std::max(place.step, left / jury_steps + Duration(1)),
                 .steps = jury_steps});
  place.phase = called ? Phase::asked : Phase::none;
}

void declare_fallen(Node& node, Instant now, Slot slot) {
  ++node.counters.fallen_with_host;
  node.report.trace(now, TraceKind::fell_with_host, {.name = node.members.name(slot)},
                    node.counters);
  apply_dead(node, now,
             {.incarnation = node.members.incarnation(slot),
              .node = node.members.name(slot),
              .from = node.speaker_name()},
             0);
}

// The whole table has been looked through.
void search_ended(Node& node, Instant now) {
  bool again = false;
  for (FallenPlace& place : node.fallen.places) {
    if (place.phase == Phase::sought) {
      place.witness != no_slot ? call_witness(node, now, place) : void(place = {});
    } else if (place.phase == Phase::gone) {
      // There may be others who are to be missed later.
      const bool all = place.step == Duration::zero();
      place.phase = all ? Phase::none : Phase::sought;
      place.witness = no_slot;
      again |= !all;
    }
  }
  if (again) search_again(node, now);
}

}  // namespace

void look_for_others_at(Node& node, Instant now, const mails::FellAt& fell) {
  auto& places = node.fallen.places;
  const auto known = std::ranges::find_if(places, [&](const FallenPlace& place) {
    return place.phase != Phase::none && place.at == fell.at;
  });
  const bool gone = fell.step == Duration::zero();
  if (known != places.end() && !gone) return;
  const auto place =
      known != places.end() ? known : std::ranges::find(places, Phase::none, &FallenPlace::phase);
  if (place == places.end()) return;
  *place = {.phase = gone ? Phase::gone : Phase::sought,
            .at = fell.at,
            .since = fell.since,
            .step = fell.step,
            .witness = no_slot};
  search_again(node, now);
}

void bring_back_others_at(Node& node, Instant now, Slot returned) {
  if (!speaks_rumours(node.members.versions(returned))) return;  // only our kind has guests
  Fallen& fallen = node.fallen;
  const Endpoint at = node.members.endpoint(returned);
  if (at == fallen.dialled && now - fallen.dialled_at < patience_with_others) return;
  fallen.dialled = at;
  fallen.dialled_at = now;
  dial_again(node, now, at);
}

void fallen_due(Node& node, Instant now) {
  const Instant soon = now + std::chrono::milliseconds(1);
  // No faster than others can be told.
  if (node.urgency.count > 0) return node.wheel.arm(timer(FixedTimer::fallen), soon);
  Fallen& fallen = node.fallen;
  const std::uint32_t end = to_number(node.members.slots_end());
  std::uint32_t row = to_number(fallen.next);
  std::uint32_t deaths = 0;
  for (std::uint32_t looked = 0; row < end && looked < rows_a_turn && deaths < deaths_a_turn;
       ++looked, ++row) {
    const Slot slot{row};
    if (!node.members.occupied(slot) || !is_exposed(node.members.state(slot))) continue;
    const Endpoint& at = node.members.endpoint(slot);
    for (FallenPlace& place : fallen.places) {
      if (place.phase == Phase::none || !(place.at == at) || node.is_self(slot)) continue;
      const Duration patience = patience_with(node, place, slot);
      if (patience > patience_max) continue;
      if (place.phase == Phase::sought && (place.witness == no_slot || patience < place.patience)) {
        place.witness = slot;
        place.patience = patience;
      }
      if (place.phase != Phase::gone || patience > place.patience) continue;
      ++deaths;
      declare_fallen(node, now, slot);
      break;
    }
  }
  fallen.next = Slot{row};
  if (row < end) return node.wheel.arm(timer(FixedTimer::fallen), soon);
  search_ended(node, now);
}

void place_judged(Node& node, Instant now, Slot witness, Finding finding) {
  for (FallenPlace& place : node.fallen.places) {
    if (place.phase != Phase::asked || place.witness != witness) continue;
    // Somebody else was sooner with the witness: then there may be another one.
    const bool lives = node.members.occupied(witness) && is_exposed(node.members.state(witness));
    // Jurors may have been busy: the next ones get more time.
    const bool again = lives && finding == Finding::unclear && ++place.unclear < place_juries_max;
    if (again) place.step *= 2;
    place.patience = now - place.since;  // so long a silence is proved, however late the search is
    place.phase = finding == Finding::gone ? Phase::gone
                  : lives && !again        ? Phase::none
                                           : Phase::sought;
    place.witness = no_slot;
    if (place.phase != Phase::none) search_again(node, now);
  }
}

}  // namespace starling
