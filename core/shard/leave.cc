#include "core/shard/leave.h"

#include <utility>

#include "core/members/dead.h"
#include "core/members/status.h"
#include "core/node/broadcast.h"
#include "core/node/route.h"
#include "core/node/shard_requests.h"
#include "core/shard/hosting.h"

namespace starling {

namespace {

// Leaves started per poll. Each takes a few microseconds.
constexpr std::uint32_t leaves_per_poll = 256;
// Interval at which a leaving engine checks for newly hosted members.
constexpr Duration leave_recheck_interval = std::chrono::milliseconds(100);
// Retry interval for finishing a leave while the event ring or the shard queues are full.
constexpr Duration leave_finish_retry = std::chrono::milliseconds(10);

// Sets the stage, publishes the count of remaining members, and notifies the other shards.
void set_stage(ShardState& shard, Hosted& member, LeaveStage stage) {
  shard.hosted.set_leave(member, stage);
  if (shard.alone()) return;
  shard.publish_hosted();
  post_all(shard, shard_messages::Leaving{
                      .id = member.id, .generation = member.generation, .stage = stage});
}

void pause_before_left(ShardState& shard, Instant now, Hosted& member) {
  set_stage(shard, member, LeaveStage::propagate);
  shard.wheel.arm(shard.leave_timer(member), now + shard.options.serf.leave_propagate_delay);
}

// Waits for the broadcast of the current leave stage. The stage ends when `ticket` reports the
// broadcast as sent, or after the broadcast timeout. `ticket` is 0 if the table of waiters was
// full; then only the timeout applies.
void wait_for(ShardState& shard, Instant now, Hosted& member, Ticket ticket) {
  if (ticket != 0) return arm_wait(shard, now, ticket);
  shard.wheel.arm(shard.leave_timer(member), now + shard.options.serf.broadcast_timeout);
}

// Creates a leave intent, applies it locally, and broadcasts it if there are peers.
void announce_leave(ShardState& shard, Instant now, const Hosted& member, Ticket ticket) {
  const LeaveIntent intent{
      .time = shard.member_time(), .node = shard.hosted.name(member), .prune = false};
  shard.member_clock.increment();
  apply_leave_intent(shard, now, intent);
  if (!shard.has_live_peers()) return;
  std::array<std::byte, 1536> buffer;
  Writer out(buffer);
  encode(intent, out);
  CHECK(out.ok());
  broadcast_serf(shard, SerfQueue::intents, out.written(), ticket);
}

void leave_memberlist(ShardState& shard, Instant now, Hosted& member) {
  set_stage(shard, member, LeaveStage::dead);
  member.swim_left = true;
  const std::string_view name = shard.hosted.name(member);
  const bool has_peers = shard.has_live_peers();
  // In a small cluster, gossip misses a peer about 1% of the time, and a peer that missed the
  // intent would report a failure. A second, newer intent therefore spreads together with the dead
  // message.
  announce_leave(shard, now, member, 0);
  const Ticket ticket = has_peers ? shard.waiters.add(Waiters::Kind::leave_dead, 0, member.id) : 0;
  apply_dead(shard, now,
             {.incarnation = shard.members.incarnation(member.slot), .node = name, .from = name},
             ticket);
  if (!has_peers) return pause_before_left(shard, now, member);
  wait_for(shard, now, member, ticket);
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
                        post(requester, shard_id, shard_messages::LeaveRequest{.request = number});
                      });
}

}  // namespace

void arm_wait(ShardState& shard, Instant now, Ticket ticket) {
  shard.wheel.arm(shard.waiter_timer(Waiters::index_of(ticket)),
                  now + shard.options.serf.broadcast_timeout);
}

void begin_leave(ShardState& shard, Instant now, Hosted& member, std::uint64_t request_id) {
  if (member.leave == LeaveStage::left)
    return shard.report.done(now, request_id, CommandResult::ok);
  if (member.leave != LeaveStage::none) {
    return shard.report.done(now, request_id, CommandResult::leave_in_progress);
  }
  set_stage(shard, member, LeaveStage::intent);
  member.leave_request_id = request_id;
  if (!shard.has_live_peers()) {
    announce_leave(shard, now, member, 0);
    return leave_memberlist(shard, now, member);
  }
  const Ticket ticket = shard.waiters.add(Waiters::Kind::leave_intent, 0, member.id);
  announce_leave(shard, now, member, ticket);
  wait_for(shard, now, member, ticket);
}

void leave_all(ShardState& shard, Instant now, std::uint64_t request_id) {
  if (shard.all_left()) return shard.report.done(now, request_id, CommandResult::ok);
  if (shard.leaving.all || !shard.any_hosted_staying()) {
    return shard.report.done(now, request_id, CommandResult::leave_in_progress);
  }
  shard.leaving.all = true;
  shard.leaving.request_id = request_id;
  leave_more(shard, now);
}

void leave_more(ShardState& shard, Instant now) {
  std::uint32_t begun = 0;
  for (std::uint32_t looked_at = 0; looked_at < shard.hosted.end(); ++looked_at) {
    if (shard.hosted.staying() == 0 || begun == leaves_per_poll) break;
    if (shard.leaving.next >= shard.hosted.end()) shard.leaving.next = 0;
    Hosted& member = shard.hosted.at(shard.leaving.next++);
    if (!member.used || member.slot == no_slot || member.leave != LeaveStage::none) continue;
    begin_leave(shard, now, member, 0);
    ++begun;
  }
  member_has_left(shard, now);
  const TimerId more = timer(FixedTimer::leave_more);
  if (shard.leaving.all) request_leave(shard, now);
  if (shard.hosted.staying() > 0) return shard.wheel.arm(more, now);
  if (shard.leaving.all) shard.wheel.arm(more, now + leave_recheck_interval);
}

void member_has_left(ShardState& shard, Instant now) {
  if (!shard.leaving.all || !shard.all_left()) return;
  shard.leaving.all = false;
  // Members hosted from now on do not leave.
  cancel_request(shard, Purpose::leave);
  shard.wheel.cancel(timer(FixedTimer::leave_more));
  shard.report.done(now, std::exchange(shard.leaving.request_id, 0), CommandResult::ok);
}

void leave_due(ShardState& shard, Instant now, Hosted& member) {
  if (member.leave == LeaveStage::intent) return leave_memberlist(shard, now, member);
  if (member.leave == LeaveStage::dead) return pause_before_left(shard, now, member);
  if (shard.report.behind() || !shard.queues.accepts_commands()) {
    return shard.wheel.arm(shard.leave_timer(member), now + leave_finish_retry);
  }
  set_stage(shard, member, LeaveStage::left);
  shard.report.done(now, std::exchange(member.leave_request_id, 0), CommandResult::ok);
  member_has_left(shard, now);
  if (member.remove_when_left) abandon(shard, member);
}

void end_wait(ShardState& shard, Instant now, const Waiters::Waiter& waiter, bool finished) {
  switch (waiter.kind) {
    case Waiters::Kind::leave_intent:
    case Waiters::Kind::leave_dead: {
      Hosted& member = shard.hosted.at(to_number(waiter.hosted));
      if (!member.used) return;  // abandoned in the meantime
      if (member.leave == LeaveStage::intent) return leave_memberlist(shard, now, member);
      if (member.leave == LeaveStage::dead) return pause_before_left(shard, now, member);
      return;
    }
    case Waiters::Kind::force_leave:
    case Waiters::Kind::set_meta:
      return shard.report.done(now, waiter.request_id,
                               finished ? CommandResult::ok : CommandResult::broadcast_timeout);
  }
}

void wait_due(ShardState& shard, Instant now, std::uint32_t index) {
  const std::optional<Waiters::Waiter> waiter = shard.waiters.take_at(index);
  if (waiter) end_wait(shard, now, *waiter, false);
}

void finish_broadcasts(ShardState& shard, Instant now) {
  const auto finished = [&](std::uint32_t ticket) {
    const std::optional<Waiters::Waiter> waiter = shard.waiters.take(ticket);
    if (!waiter) return;
    shard.wheel.cancel(shard.waiter_timer(waiter->index));
    end_wait(shard, now, *waiter, true);
  };
  shard.broadcasts.drain_finished(finished);
  shard.intent_queue.drain_finished(finished);
}

}  // namespace starling
