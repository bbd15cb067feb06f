#include "core/members/dead.h"

#include <algorithm>

#include "core/members/alive.h"
#include "core/members/status.h"
#include "core/node/broadcast.h"
#include "core/node/live_row.h"
#include "core/node/row_digest.h"
#include "core/node/urgent_queue.h"
#include "core/swim/rules.h"

namespace starling {

namespace {

enum class DeathScope : std::uint8_t { cluster, local };

void record_unconfirmed_death(ShardState& shard, Slot slot) {
  using Death = UnconfirmedDeaths::Death;
  UnconfirmedDeaths& deaths = shard.unconfirmed_deaths;
  const Death death{slot, shard.members.endpoint(slot), shard.members.state_changed(slot)};
  auto entry = std::ranges::find(deaths.last, death.at, &Death::at);
  if (entry == deaths.last.end()) entry = std::ranges::min_element(deaths.last, {}, &Death::since);
  *entry = death;
  deaths.newest = death.since;
}

void carry_out(ShardState& shard, Instant now, Slot slot, const Dead& dead, Ticket ticket,
               DeathScope scope) {
  const RowDigest digest(shard, slot);
  const bool left = dead.node == dead.from;
  if (scope == DeathScope::cluster) broadcast(shard, subject_of(slot), dead, ticket);
  shard.members.incarnation(slot) = dead.incarnation;
  {
    const LiveRow live(shard, slot);
    shard.members.state(slot) = state_after_dead(left);
  }
  shard.members.set_state_changed(slot, now);
  if (scope == DeathScope::cluster && !left) make_urgent(shard, now, subject_of(slot));
  if (scope == DeathScope::local) record_unconfirmed_death(shard, slot);
  ++shard.counters.dead_messages_applied;
  shard.report.trace(now, left ? TraceKind::member_left : TraceKind::member_dead,
                     {.name = dead.node, .from = dead.from, .number = to_number(dead.incarnation)},
                     shard.counters);
  serf_gone(shard, now, slot);
}

// Returns true if the refutation of a death must be deferred (flap damping; see
// rounds/flap_damping.h). A member with a detection time that is declared dead twice within a
// minute may be reachable by only some peers, and would flap forever. The second death therefore
// starts a reachability check. Later refutations are deferred while the check runs or finds the
// member barely reachable.
bool defer_refutation(ShardState& shard, Instant now, const Hosted& self, Incarnation accused) {
  constexpr Duration flap_window = std::chrono::minutes(1);
  if (to_number(self.id) != 0 || !detect_time(shard, self.slot).is_enforced()) return false;
  FlapDamping& flap_damping = shard.flap_damping;
  flap_damping.accused = std::max(flap_damping.accused, accused);
  if (flap_damping.deferred) return true;
  const bool again = flap_damping.refuted != Instant{} && now - flap_damping.refuted < flap_window;
  flap_damping.refuted = now;
  if (!again) flap_damping.unreachable = false;
  flap_damping.deferred = flap_damping.unreachable || flap_damping.checking;
  if (again && !flap_damping.checking) {
    flap_damping.checking = true;
    flap_damping.failed_attempts = 0;
    shard.wheel.arm(timer(FixedTimer::flap_damping), now);
  }
  return flap_damping.deferred;
}

void judge_and_apply(ShardState& shard, Instant now, const Dead& dead, Ticket ticket,
                     DeathScope scope) {
  if (dead.from.size() > shard.options.capacity.name_bytes_max) return;
  const std::optional<Slot> slot = shard.members.find(hash_name(dead.node), dead.node);
  if (!slot || !shard.members.listed(*slot)) return;
  Hosted* const self = shard.hosted.of(*slot);
  const Known known{.exists = true,
                    .state = shard.members.state(*slot),
                    .incarnation = shard.members.incarnation(*slot),
                    .is_self = self != nullptr,
                    .suspicion_running = shard.suspicions.running(*slot)};
  const Verdict verdict = judge_dead(known, dead.incarnation, dead.node == dead.from,
                                     self != nullptr && self->swim_left);
  if (dead.incarnation >= known.incarnation) {
    shard.suspicions.forget(*slot);
    shard.wheel.cancel(shard.suspicion_timer(*slot));
  }
  if (verdict == Verdict::refute) {
    if (defer_refutation(shard, now, *self, dead.incarnation)) return;
    refute(shard, now, *self, dead.incarnation);
    return make_urgent(shard, now, refutation_subject(shard, *self));
  }
  if (verdict == Verdict::accept) carry_out(shard, now, *slot, dead, ticket, scope);
}

}  // namespace

void apply_dead(ShardState& shard, Instant now, const Dead& dead, Ticket ticket) {
  judge_and_apply(shard, now, dead, ticket, DeathScope::cluster);
}

void apply_unconfirmed_death(ShardState& shard, Instant now, const Dead& dead) {
  judge_and_apply(shard, now, dead, 0, DeathScope::local);
}

std::uint32_t unconfirmed_death_addresses(const ShardState& shard, Instant now) {
  // An isolated node keeps adding unconfirmed deaths. If none was added for a while, this node is
  // not isolated: the surviving members are the whole cluster, and the old deaths no longer count.
  if (now - shard.unconfirmed_deaths.newest > 2 * shard.options.swim.gossip_to_the_dead_time)
    return 0;
  const auto counts = [&](const UnconfirmedDeaths::Death& death) {
    return shard.members.occupied(death.slot) &&
           shard.members.state(death.slot) == MemberState::dead &&
           shard.members.state_changed(death.slot) == death.since;
  };
  return static_cast<std::uint32_t>(std::ranges::count_if(shard.unconfirmed_deaths.last, counts));
}

bool death_is_confirmed(const ShardState& shard, Slot slot) {
  return shard.members.state_changed(slot) > shard.unconfirmed_deaths.newest;
}

}  // namespace starling
