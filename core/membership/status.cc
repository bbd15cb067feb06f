#include "core/membership/status.h"

#include "core/membership/alive.h"
#include "core/membership/remove.h"
#include "core/state/broadcast.h"
#include "core/state/route.h"
#include "core/state/row_digest.h"
#include "core/swim/versions.h"

namespace starling {

namespace {

// Applies the outcome of a status transition. Returns true if the intent should be rebroadcast.
bool carry_out(MembershipState& membership, Instant now, Slot slot, const Outcome& outcome,
               MemberStatus status_before) {
  ShardState& shard = membership.shard;
  if (outcome.flap) {
    ++shard.counters.member_flaps;
    shard.report.trace(now, TraceKind::flap, {.name = shard.members.name(slot)}, shard.counters);
  }
  const MemberStatus status = shard.serf.status(slot);
  if (status == MemberStatus::leaving && status_before != status) {
    shard.serf.set_leaving_since(slot, now);
  }
  if (outcome.event || status != status_before) {
    shard.report.member(now, shard.members, shard.serf, slot, outcome.event, shard.counters);
  }
  if (outcome.refute) {
    shard.report.trace(now, TraceKind::intent_refuted, {.name = shard.members.name(slot)},
                       shard.counters);
    announce_join(membership, now, *shard.hosted.of(slot));
  }
  if (outcome.erase) erase_member(membership, now, slot);
  if (outcome.erase_after_delay) prune_later(membership, now, slot);
  return outcome.rebroadcast;
}

// Advances the member clock past an intent's time. Returns false if the time is implausibly far
// ahead of the clocks of all shards.
bool witness_intent(ShardState& shard, Instant now, LamportTime time, std::string_view about) {
  if (!shard.member_clock.is_plausible(time) &&
      !LamportClock(shard.member_time()).is_plausible(time)) {
    ++shard.counters.messages_dropped;
    shard.report.trace(
        now, TraceKind::message_dropped,
        {.name = about,
         .error = {.layer = "intent", .field = "LTime", .fault = WireFault::out_of_range}},
        shard.counters);
    return false;
  }
  shard.member_clock.witness(time);
  return true;
}

}  // namespace

bool needs_leave_intent(const ShardState& shard, Slot slot) {
  return !shard.digests || !speaks_extensions(shard.members.versions(slot));
}

void serf_joined(MembershipState& membership, Instant now, Slot slot) {
  ShardState& shard = membership.shard;
  const MemberStatus before = shard.serf.status(slot);
  std::optional<RecentIntent> recent;
  if (shard.recent_intents.size() > 0) recent = shard.recent_intents.find(shard.members.hash(slot));
  // The leave may be that of an earlier run.
  if (recent && recent->kind == IntentKind::leave && !shard.is_self(slot) &&
      !needs_leave_intent(shard, slot))
    recent.reset();
  const Outcome outcome = shard.serf.joined(slot, now, recent);
  if (before == MemberStatus::left && recent && recent->kind == IntentKind::join)
    static_cast<void>(shard.serf.join_intent(slot, recent->time));
  carry_out(membership, now, slot, outcome, before);
}

void serf_updated(MembershipState& membership, Instant now, Slot slot) {
  carry_out(membership, now, slot, membership.shard.serf.updated(slot),
            membership.shard.serf.status(slot));
}

void serf_gone(MembershipState& membership, Instant now, Slot slot) {
  MemberStatus before = membership.shard.serf.status(slot);
  if (before == MemberStatus::none) return;
  ShardState& shard = membership.shard;
  // memberlist has no intents.
  const bool needs_no_intent = shard.options.plain_memberlist() ||
                               (before == MemberStatus::alive && !needs_leave_intent(shard, slot));
  if (needs_no_intent && shard.members.state(slot) == MemberState::left) {
    const LamportTime time{to_number(shard.serf.status_time(slot)) + 1};
    const Outcome intent = shard.serf.leave_intent(slot, time, {});
    if (!shard.options.plain_memberlist()) {
      carry_out(membership, now, slot, intent, before);
      before = shard.serf.status(slot);
    }
  }
  carry_out(membership, now, slot, membership.shard.serf.gone(slot, now), before);
}

bool apply_leave_intent(MembershipState& membership, Instant now, const LeaveIntent& intent,
                        bool wins_tie) {
  ShardState& shard = membership.shard;
  if (!witness_intent(shard, now, intent.time, intent.node)) return false;
  const NameHash hash = hash_name(intent.node);
  const std::optional<Slot> slot = shard.members.find(hash, intent.node);
  if (!slot || !shard.serf.contains(*slot)) {
    return shard.recent_intents.upsert(hash, IntentKind::leave, intent.time, now);
  }
  const RowDigest digest(shard, *slot);
  const MemberStatus before = shard.serf.status(*slot);
  const Hosted* self = shard.hosted.of(*slot);
  const Outcome outcome =
      shard.serf.leave_intent(*slot, intent.time,
                              {.is_self = self != nullptr,
                               .self_alive = self != nullptr && self->leave == LeaveStage::none,
                               .prune = intent.prune,
                               .wins_tie = wins_tie});
  return carry_out(membership, now, *slot, outcome, before);
}

bool apply_join_intent(MembershipState& membership, Instant now, const JoinIntent& intent) {
  ShardState& shard = membership.shard;
  if (!witness_intent(shard, now, intent.time, intent.node)) return false;
  const NameHash hash = hash_name(intent.node);
  const std::optional<Slot> slot = shard.members.find(hash, intent.node);
  if (!slot || !shard.serf.contains(*slot)) {
    return shard.recent_intents.upsert(hash, IntentKind::join, intent.time, now);
  }
  // The intent may have overtaken the alive message. With its time, the row would report a new
  // leave.
  if (shard.serf.status(*slot) == MemberStatus::left) {
    return intent.time > shard.serf.status_time(*slot) &&
           shard.recent_intents.upsert(hash, IntentKind::join, intent.time, now);
  }
  // Most copies are duplicates, for which the guard would hash the row twice.
  if (!is_new(intent.time, shard.serf.status_time(*slot))) return false;
  const RowDigest digest(shard, *slot);
  const MemberStatus before = shard.serf.status(*slot);
  return carry_out(membership, now, *slot, shard.serf.join_intent(*slot, intent.time), before);
}

void announce_joins(MembershipState& membership, Instant now) {
  if (!membership.shard.alone()) post_all(membership.shard, membership_messages::Announce{});
  announce_own_joins(membership, now);
}

void announce_own_joins(MembershipState& membership, Instant now) {
  ShardState& shard = membership.shard;
  constexpr std::uint32_t few = 256;
  const Hosted* const representative = shard.hosted.representative();
  const bool all = shard.hosted.size() <= few;
  shard.hosted.for_each([&](Hosted& member) {
    const bool announces = (all || &member == representative) && member.leave == LeaveStage::none;
    if (announces && shard.at_home(member)) announce_join(membership, now, member);
  });
}

void announce_join(MembershipState& membership, Instant now, Hosted& member) {
  ShardState& shard = membership.shard;
  if (shard.options.plain_memberlist()) return;
  JoinIntent intent{.time = shard.member_time(), .node = shard.hosted.name(member)};
  // A Serf peer that receives a join before the alive message lists it as a leave, and each
  // push/pull adds 1. A further join must not tie with that.
  constexpr std::uint64_t listed_leave_margin = 8;
  const std::uint64_t last =
      member.slot == no_slot ? 0 : to_number(shard.serf.status_time(member.slot));
  if (last != 0 && shard.peers_without_logs() > 0)
    intent.time = std::max(intent.time, LamportTime{last + listed_leave_margin});
  apply_join_intent(membership, now, intent);
  std::array<std::byte, 1536> buffer;
  Writer out(buffer);
  encode(intent, out);
  CHECK(out.ok());
  broadcast_serf(shard, SerfQueue::intents, out.written());
}

}  // namespace starling
