#include "core/membership/leave.h"

#include <utility>

#include "core/membership/hosting.h"
#include "core/membership/remove.h"
#include "core/membership/status.h"
#include "core/state/broadcast.h"
#include "core/state/route.h"
#include "core/state/shard_requests.h"

namespace starling {

namespace {

// Interval at which a leaving engine checks for newly hosted members.
constexpr Duration leave_recheck_interval = std::chrono::milliseconds(100);
// Retry interval for finishing a leave while the event ring or the shard queues are full.
constexpr Duration leave_finish_retry = std::chrono::milliseconds(10);

// Sets the stage, publishes the count of remaining members, and notifies the other shards.
void set_stage(ShardState& shard, Hosted& member, LeaveStage stage) {
  shard.hosted.set_leave(member, stage);
  if (shard.alone()) return;
  shard.publish_hosted();
  post_all(shard, membership_messages::Leaving{
                      .id = member.id, .generation = member.generation, .stage = stage});
}

void pause_before_left(MembershipState& membership, Instant now, Hosted& member) {
  ShardState& shard = membership.shard;
  set_stage(shard, member, LeaveStage::propagate);
  shard.wheel.arm(membership.leave_timer(member), now + shard.options.serf.leave_propagate_delay);
}

// Waits for the broadcast of the current leave stage. The stage ends when `ticket` reports the
// broadcast as sent, or after the broadcast timeout. `ticket` is 0 if the table of waiters was
// full; then only the timeout applies.
void wait_for(MembershipState& membership, Instant now, Hosted& member, Ticket ticket) {
  if (ticket != 0) return arm_wait(membership, now, ticket);
  membership.shard.wheel.arm(membership.leave_timer(member),
                             now + membership.shard.options.serf.broadcast_timeout);
}

// Creates a leave intent, applies it locally, and broadcasts it if there are peers.
void announce_leave(MembershipState& membership, Instant now, const Hosted& member, Ticket ticket) {
  ShardState& shard = membership.shard;
  if (shard.options.plain_memberlist()) return;
  const LeaveIntent intent{
      .time = shard.member_time(), .node = shard.hosted.name(member), .prune = false};
  shard.member_clock.increment();
  apply_leave_intent(membership, now, intent);
  if (!shard.has_live_peers()) return;
  std::array<std::byte, 1536> buffer;
  Writer out(buffer);
  encode(intent, out);
  CHECK(out.ok());
  broadcast_serf(shard, SerfQueue::intents, out.written(), ticket);
}

void leave_memberlist(MembershipState& membership, Instant now, Hosted& member) {
  ShardState& shard = membership.shard;
  set_stage(shard, member, LeaveStage::dead);
  member.swim_left = true;
  const std::string_view name = shard.hosted.name(member);
  const bool has_peers = shard.has_live_peers();
  // In a small cluster, gossip misses a peer about 1% of the time, and a peer that missed the
  // intent would report a failure. A second, newer intent therefore spreads together with the dead
  // message.
  announce_leave(membership, now, member, 0);
  const Ticket ticket =
      has_peers ? membership.waiters.add(Waiters::Kind::leave_dead, 0, member.id) : 0;
  apply_dead(membership, now,
             {.incarnation = shard.members.incarnation(member.slot), .node = name, .from = name},
             ticket);
  if (!has_peers) return pause_before_left(membership, now, member);
  wait_for(membership, now, member, ticket);
}

// If the peers have left too, a broadcast has no receiver and would wait for its timeout. Returns
// true if a member of this shard still waits for a broadcast.
bool end_unreceived_broadcasts(MembershipState& membership, Instant now, Slice& slice) {
  ShardState& shard = membership.shard;
  std::uint32_t& next = membership.leaving.next;
  for (std::uint32_t looked_at = 0; looked_at < shard.hosted.end(); ++looked_at, ++next) {
    if (next >= shard.hosted.end()) next = 0;
    Hosted& member = shard.hosted.at(next);
    if (!member.used || member.slot == no_slot ||
        (member.leave != LeaveStage::intent && member.leave != LeaveStage::dead))
      continue;
    if (shard.has_live_peers() || !slice.take(row_cost::remove)) return true;
    leave_due(membership, now, member);
  }
  return false;
}

// Asks the shards that still have hosted members to start leaving. The next recheck finds members
// that are added in the meantime.
void request_leave(ShardState& shard, Instant now) {
  if (shard.alone() || request_pending(shard, Purpose::leave)) return;
  std::uint32_t shards = 0;
  for_each_shard(other_shards(shard), [&](ShardId shard_id) {
    const auto& staying = shard.view->shard(shard_id).hosted_staying;
    if (staying.load(std::memory_order_relaxed) > 0) shards |= bit_of(shard_id);
  });
  if (shards == 0) return;
  request_from_shards(shard, now, Purpose::leave, shards,
                      [](ShardState& requester, ShardId shard_id, std::uint64_t number) {
                        post(requester, shard_id,
                             membership_messages::LeaveRequest{.request = number});
                      });
}

// The lowest possible time and incarnation let any later run of the member prevail.
void mark_as_left(MembershipState& membership, Instant now, const commands::ForceLeave& command) {
  ShardState& shard = membership.shard;
  const std::string_view name = command.name;
  const std::optional<Slot> slot = shard.members.find(hash_name(name), name);
  if (!slot || shard.is_self(*slot)) return;
  if (!command.prune || shard.serf.status(*slot) != MemberStatus::failed) {
    const Dead dead{.incarnation = shard.members.incarnation(*slot), .node = name, .from = name};
    apply_leave_intent(
        membership, now,
        {.time = LamportTime{to_number(shard.serf.status_time(*slot)) + 1}, .node = name});
    apply_unconfirmed_death(membership, now, dead);
  }
  if (!command.prune) return;
  const bool is_known = shard.serf.contains(*slot);
  if (shard.members.listed(*slot)) {  // a push/pull would spread the leave
    shard.peers.erase(*slot);
    unlist_member(membership, now, *slot);
  }
  if (is_known) erase_member(membership, now, *slot);
}

}  // namespace

void arm_wait(MembershipState& membership, Instant now, Ticket ticket) {
  membership.shard.wheel.arm(membership.waiter_timer(Waiters::index_of(ticket)),
                             now + membership.shard.options.serf.broadcast_timeout);
}

void begin_leave(MembershipState& membership, Instant now, Hosted& member,
                 std::uint64_t request_id) {
  ShardState& shard = membership.shard;
  if (member.leave == LeaveStage::left)
    return shard.report.done(now, request_id, CommandResult::ok);
  if (member.leave != LeaveStage::none) {
    return shard.report.done(now, request_id, CommandResult::leave_in_progress);
  }
  set_stage(shard, member, LeaveStage::intent);
  member.leave_request_id = request_id;
  if (!shard.has_live_peers() || shard.options.plain_memberlist()) {
    announce_leave(membership, now, member, 0);
    return leave_memberlist(membership, now, member);
  }
  const Ticket ticket = membership.waiters.add(Waiters::Kind::leave_intent, 0, member.id);
  announce_leave(membership, now, member, ticket);
  wait_for(membership, now, member, ticket);
}

void leave_all(MembershipState& membership, Instant now, std::uint64_t request_id) {
  ShardState& shard = membership.shard;
  if (shard.all_left()) return shard.report.done(now, request_id, CommandResult::ok);
  if (membership.leaving.all || !shard.any_hosted_staying()) {
    return shard.report.done(now, request_id, CommandResult::leave_in_progress);
  }
  membership.leaving.all = true;
  membership.leaving.request_id = request_id;
  leave_more(membership, now);
}

void leave_more(MembershipState& membership, Instant now) {
  ShardState& shard = membership.shard;
  Slice slice(shard.walks);
  for (std::uint32_t looked_at = 0; looked_at < shard.hosted.end(); ++looked_at) {
    if (shard.hosted.staying() == 0 || slice.over()) break;
    if (membership.leaving.next >= shard.hosted.end()) membership.leaving.next = 0;
    Hosted& member = shard.hosted.at(membership.leaving.next++);
    if (!member.used || member.slot == no_slot || member.leave != LeaveStage::none) continue;
    begin_leave(membership, now, member, 0);
    slice.charge(row_cost::remove);
  }
  const bool broadcasts =
      shard.hosted.staying() == 0 && end_unreceived_broadcasts(membership, now, slice);
  member_has_left(membership, now);
  const TimerId more = membership.timer(MembershipTimer::leave_more);
  if (membership.leaving.all) request_leave(shard, now);
  if (shard.hosted.staying() > 0 || slice.over()) return shard.resume_walk(more, slice, now);
  if (membership.leaving.all || broadcasts) shard.wheel.arm(more, now + leave_recheck_interval);
}

void member_has_left(MembershipState& membership, Instant now) {
  ShardState& shard = membership.shard;
  if (!membership.leaving.all || !shard.all_left()) return;
  membership.leaving.all = false;
  // Members hosted from now on do not leave.
  cancel_request(shard, Purpose::leave);
  shard.wheel.cancel(membership.timer(MembershipTimer::leave_more));
  shard.walks.cancel(membership.timer(MembershipTimer::leave_more));
  shard.report.done(now, std::exchange(membership.leaving.request_id, 0), CommandResult::ok);
}

void leave_due(MembershipState& membership, Instant now, Hosted& member) {
  ShardState& shard = membership.shard;
  if (member.leave == LeaveStage::intent) return leave_memberlist(membership, now, member);
  if (member.leave == LeaveStage::dead) return pause_before_left(membership, now, member);
  if (shard.report.behind() || !shard.queues.accepts_commands()) {
    return shard.wheel.arm(membership.leave_timer(member), now + leave_finish_retry);
  }
  set_stage(shard, member, LeaveStage::left);
  shard.report.done(now, std::exchange(member.leave_request_id, 0), CommandResult::ok);
  member_has_left(membership, now);
  if (member.remove_when_left) abandon(membership, member);
}

void end_wait(MembershipState& membership, Instant now, const Waiters::Waiter& waiter,
              bool finished) {
  switch (waiter.kind) {
    case Waiters::Kind::leave_intent:
    case Waiters::Kind::leave_dead: {
      Hosted& member = membership.shard.hosted.at(to_number(waiter.hosted));
      if (!member.used) return;  // abandoned in the meantime
      if (member.leave == LeaveStage::intent) return leave_memberlist(membership, now, member);
      if (member.leave == LeaveStage::dead) return pause_before_left(membership, now, member);
      return;
    }
    case Waiters::Kind::force_leave:
    case Waiters::Kind::set_meta:
      return membership.shard.report.done(
          now, waiter.request_id, finished ? CommandResult::ok : CommandResult::broadcast_timeout);
  }
}

void wait_due(MembershipState& membership, Instant now, std::uint32_t index) {
  const std::optional<Waiters::Waiter> waiter = membership.waiters.take_at(index);
  if (waiter) end_wait(membership, now, *waiter, false);
}

void finish_broadcasts(MembershipState& membership, Instant now) {
  ShardState& shard = membership.shard;
  const auto finished = [&](std::uint32_t ticket) {
    const std::optional<Waiters::Waiter> waiter = membership.waiters.take(ticket);
    if (!waiter) return;
    shard.wheel.cancel(membership.waiter_timer(waiter->index));
    end_wait(membership, now, *waiter, true);
  };
  shard.broadcasts.drain_finished(finished);
  shard.intent_queue.drain_finished(finished);
}

void force_leave(MembershipState& membership, Instant now, std::uint64_t request_id,
                 const commands::ForceLeave& command) {
  ShardState& shard = membership.shard;
  if (command.name.size() > shard.options.capacity.name_bytes_max) {
    return shard.report.done(now, request_id, CommandResult::too_large,
                             shard.options.capacity.name_bytes_max, "node name is too long");
  }
  if (command.ended) {
    mark_as_left(membership, now, command);
    return shard.report.done(now, request_id, CommandResult::ok);
  }
  const LeaveIntent intent{
      .time = shard.member_time(), .node = command.name, .prune = command.prune};
  shard.member_clock.increment();
  apply_leave_intent(membership, now, intent);
  if (!shard.has_live_peers()) return shard.report.done(now, request_id, CommandResult::ok);
  const Ticket ticket = membership.waiters.add(Waiters::Kind::force_leave, request_id);
  if (ticket == 0) {
    return shard.report.done(now, request_id, CommandResult::no_capacity, 0,
                             "too many commands are waiting for a broadcast");
  }
  std::array<std::byte, 1536> buffer;
  Writer out(buffer);
  encode(intent, out);
  CHECK(out.ok());
  broadcast_serf(shard, SerfQueue::intents, out.written(), ticket);
  arm_wait(membership, now, ticket);
}

}  // namespace starling
