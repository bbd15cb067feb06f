// Handles dead messages: failures, graceful leaves, and false reports about hosted members.
//
// See protocol/memberlist section 10.4. If the sender is also the subject, the member has left.
#include "core/membership/alive.h"
#include "core/membership/incarnation.h"
#include "core/membership/state.h"
#include "core/membership/status.h"
#include "core/state/broadcast.h"
#include "core/state/live_row.h"
#include "core/state/row_digest.h"
#include "core/state/urgent_queue.h"
#include "core/swim/rules.h"

namespace starling {

namespace {

enum class DeathScope : std::uint8_t { cluster, forwarded, local };

void carry_out(MembershipState& membership, Instant now, Slot slot, const Dead& dead, Ticket ticket,
               DeathScope scope) {
  ShardState& shard = membership.shard;
  const RowDigest digest(shard, slot);
  const bool left = dead.node == dead.from;
  // A suspect message may have replaced a forwarded one in the queue.
  if (scope != DeathScope::local) broadcast(shard, subject_of(slot), dead, ticket);
  shard.members.incarnation(slot) = dead.incarnation;
  {
    const LiveRow live(shard, slot);
    shard.members.state(slot) = state_after_dead(left);
  }
  shard.members.set_state_changed(slot, now);
  if (scope == DeathScope::cluster && !left) make_urgent(shard, now, subject_of(slot));
  ++shard.counters.dead_messages_applied;
  shard.report.trace(now, left ? TraceKind::member_left : TraceKind::member_dead,
                     {.name = dead.node, .from = dead.from, .number = to_number(dead.incarnation)},
                     shard.counters);
  if (shard.log_listener != nullptr) shard.log_listener->on_row_changed(slot);
  shard.listener->on_member_gone(now, slot, scope != DeathScope::local);
  serf_gone(membership, now, slot);
}

bool admit_dead(ShardState& shard, Instant now, Slot slot, const Dead& dead) {
  return dead.from.size() <= shard.options.capacity.name_bytes_max &&
         (dead.incarnation <= shard.members.incarnation(slot) ||
          admit_incarnation(shard, now, dead.node, dead.incarnation));
}

void judge_and_apply(MembershipState& membership, Instant now, const Dead& dead, Ticket ticket,
                     DeathScope scope) {
  ShardState& shard = membership.shard;
  const std::optional<Slot> slot = shard.members.find(hash_name(dead.node), dead.node);
  if (!slot || !shard.members.listed(*slot) || !admit_dead(shard, now, *slot, dead)) return;
  Hosted* const self = shard.hosted.of(*slot);
  const Known known{.exists = true,
                    .state = shard.members.state(*slot),
                    .incarnation = shard.members.incarnation(*slot),
                    .is_self = self != nullptr,
                    .suspicion_running = shard.suspicions.running(*slot)};
  const Verdict verdict = judge_dead(known, dead.incarnation, dead.node == dead.from,
                                     self != nullptr && self->swim_left);
  if (dead.incarnation >= known.incarnation) end_suspicion(shard, now, *slot);
  if (verdict == Verdict::refute) {
    refute(shard, now, *self, dead.incarnation);
    return make_urgent(shard, now, refutation_subject(shard, *self));
  }
  if (verdict == Verdict::accept) carry_out(membership, now, *slot, dead, ticket, scope);
}

}  // namespace

void apply_dead(MembershipState& membership, Instant now, const Dead& dead, Ticket ticket) {
  judge_and_apply(membership, now, dead, ticket, DeathScope::cluster);
}

bool forward_dead(ShardState& shard, Instant now, Slot slot, const Dead& dead) {
  if (!admit_dead(shard, now, slot, dead)) return false;
  broadcast(shard, subject_of(slot), dead);
  make_urgent(shard, now, subject_of(slot));
  return true;
}

void apply_forwarded_death(MembershipState& membership, Instant now, const Dead& dead) {
  judge_and_apply(membership, now, dead, 0, DeathScope::forwarded);
}

void apply_unconfirmed_death(MembershipState& membership, Instant now, const Dead& dead) {
  judge_and_apply(membership, now, dead, 0, DeathScope::local);
}

}  // namespace starling
