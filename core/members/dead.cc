#include "core/members/dead.h"

#include <algorithm>

#include "core/members/alive.h"
#include "core/members/status.h"
#include "core/node/broadcast.h"
#include "core/node/live_row.h"
#include "core/node/row_digest.h"
#include "core/node/urgent.h"
#include "core/swim/rules.h"

namespace starling {

namespace {

enum class Tell : std::uint8_t { everybody, nobody };

void note_quiet_death(Node& node, Slot slot) {
  using Death = QuietDeaths::Death;
  QuietDeaths& quiet = node.quiet_deaths;
  const Death death{slot, node.members.endpoint(slot), node.members.state_changed(slot)};
  auto place = std::ranges::find(quiet.last, death.at, &Death::at);
  if (place == quiet.last.end()) place = std::ranges::min_element(quiet.last, {}, &Death::since);
  *place = death;
  quiet.newest = death.since;
}

void carry_out(Node& node, Instant now, Slot slot, const Dead& dead, Ticket ticket, Tell tell) {
  const RowDigest digest(node, slot);
  const bool left = dead.node == dead.from;
  if (tell == Tell::everybody) broadcast(node, subject_of(slot), dead, ticket);
  node.members.incarnation(slot) = dead.incarnation;
  {
    const LiveRow live(node, slot);
    node.members.state(slot) = state_after_dead(left);
  }
  node.members.set_state_changed(slot, now);
  if (tell == Tell::everybody && !left) make_urgent(node, now, subject_of(slot));
  if (tell == Tell::nobody) note_quiet_death(node, slot);
  ++node.counters.deads_applied;
  node.report.trace(now, left ? TraceKind::member_left : TraceKind::member_dead,
                    {.name = dead.node, .from = dead.from, .number = to_number(dead.incarnation)},
                    node.counters);
  serf_gone(node, now, slot);
}

// Whoever has a detection time and was called dead a moment ago may be reached by some and not by
// others. It would come back and fail again, for ever. So it looks whether it is reached, and once
// it knows that it hardly is, it no longer says no at once: rounds/comeback.h. True: not now.
bool looks_first(Node& node, Instant now, const Hosted& self, Incarnation accused) {
  constexpr Duration a_moment = std::chrono::minutes(1);
  if (to_number(self.id) != 0 || !detect_time(node, self.slot).binds()) return false;
  Comeback& comeback = node.comeback;
  comeback.accused = std::max(comeback.accused, accused);
  if (comeback.waits) return true;
  const bool again = comeback.refuted != Instant{} && now - comeback.refuted < a_moment;
  comeback.refuted = now;
  if (!again) comeback.weak = false;
  comeback.waits = comeback.weak || comeback.asks;
  if (again && !comeback.asks) {
    comeback.asks = true;
    comeback.in_vain = 0;
    node.wheel.arm(timer(FixedTimer::comeback), now);
  }
  return comeback.waits;
}

void judge_and_apply(Node& node, Instant now, const Dead& dead, Ticket ticket, Tell tell) {
  if (dead.from.size() > node.options.capacity.name_bytes_max) return;
  const std::optional<Slot> slot = node.members.find(hash_name(dead.node), dead.node);
  if (!slot || !node.members.listed(*slot)) return;
  Hosted* const self = node.hosted.of(*slot);
  const Known known{.exists = true,
                    .state = node.members.state(*slot),
                    .incarnation = node.members.incarnation(*slot),
                    .is_self = self != nullptr,
                    .suspicion_running = node.suspicions.running(*slot)};
  const Verdict verdict = judge_dead(known, dead.incarnation, dead.node == dead.from,
                                     self != nullptr && self->swim_left);
  if (dead.incarnation >= known.incarnation) {
    node.suspicions.forget(*slot);
    node.wheel.cancel(node.suspicion_timer(*slot));
  }
  if (verdict == Verdict::refute) {
    if (looks_first(node, now, *self, dead.incarnation)) return;
    refute(node, now, *self, dead.incarnation);
    return make_urgent(node, now, refutation_subject(node, *self));
  }
  if (verdict == Verdict::accept) carry_out(node, now, *slot, dead, ticket, tell);
}

}  // namespace

void apply_dead(Node& node, Instant now, const Dead& dead, Ticket ticket) {
  judge_and_apply(node, now, dead, ticket, Tell::everybody);
}

void apply_dead_quietly(Node& node, Instant now, const Dead& dead) {
  judge_and_apply(node, now, dead, 0, Tell::nobody);
}

std::uint32_t addresses_given_up(const Node& node, Instant now) {
  // Who is cut off gives up somebody now and then. Once that has ended, those left are the cluster.
  if (now - node.quiet_deaths.newest > 2 * node.options.swim.gossip_to_the_dead_time) return 0;
  const auto counts = [&](const QuietDeaths::Death& death) {
    return node.members.occupied(death.slot) &&
           node.members.state(death.slot) == MemberState::dead &&
           node.members.state_changed(death.slot) == death.since;
  };
  return static_cast<std::uint32_t>(std::ranges::count_if(node.quiet_deaths.last, counts));
}

bool death_is_confirmed(const Node& node, Slot slot) {
  return node.members.state_changed(slot) > node.quiet_deaths.newest;
}

}  // namespace starling
