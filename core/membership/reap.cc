// Reaping: removes dead and left nodes from memberlist's node list, and expires Serf's members and
// intents. See protocol/memberlist section 9 and protocol/serf sections 6 and 8.
//
// A row of the member table stays allocated while either layer knows the member.
#include "core/coordinates/coordinates.h"
#include "core/membership/remove.h"
#include "core/membership/state.h"

namespace starling {

namespace {

// Limits the CPU time for a large table that is nearly full, and so is swept continuously.
constexpr std::uint32_t sweep_rows_per_tick = 4'096;
// The retry delay when the application has not drained its events.
constexpr Duration retry_delay = std::chrono::milliseconds(100);

// Resets members that are stuck in the leaving status to alive. A leave takes two broadcast
// timeouts plus the propagation delay. A member that is still alive after twice that time has
// rejoined, and its join intent was lost or overtaken by an older intent. Serf would show such a
// member as leaving forever.
void revive_stuck_leavers(MembershipState& membership, Instant now, Slice& slice) {
  ShardState& shard = membership.shard;
  const SerfOptions& serf = shard.options.serf;
  const Duration timeout = 2 * (2 * serf.broadcast_timeout + serf.leave_propagate_delay);
  std::uint32_t& index = membership.reaping.leavers_checked;
  while (index < shard.serf.leaving().size() && slice.take(row_cost::read)) {
    const Slot slot = shard.serf.leaving()[index++];
    if (shard.is_self(slot) || !shard.members.listed(slot)) continue;
    if (shard.members.state(slot) != MemberState::alive) continue;
    if (now - shard.serf.gone_since(slot) <= timeout) continue;
    shard.serf.cancel_leave(slot);
    --index;  // the last entry has moved into this position
    slice.charge(row_cost::update);
    shard.report.member(now, shard.members, shard.serf, slot, std::nullopt, shard.counters);
  }
}

// Unlists the node if it has been dead or left for longer than memberlist retains it. Returns true
// if the node was unlisted.
bool reap_node(MembershipState& membership, Instant now, Slot slot) {
  ShardState& shard = membership.shard;
  const MemberState state = shard.members.state(slot);
  const bool gone = state == MemberState::dead || state == MemberState::left;
  if (!gone || shard.is_self(slot)) return false;
  if (now - shard.members.state_changed(slot) <= shard.options.swim.gossip_to_the_dead_time) {
    return false;
  }
  if (!shard.report.has_spare_capacity()) return false;  // retried in the next sweep
  unlist_member(membership, now, slot);
  return true;
}

// Returns true if less than an eighth of the rows is free.
bool is_nearly_full(const MemberTable& members) {
  return members.capacity() - members.size() < members.capacity() / 8;
}

}  // namespace

void sweep_nodes(MembershipState& membership, Instant now) {
  ShardState& shard = membership.shard;
  const auto reap = [&](Slot slot) { return reap_node(membership, now, slot); };
  Slice slice(shard.walks);
  for (std::uint32_t& rows = membership.reaping.sweep_rows; rows > 0 && shard.peers.sweeping();
       --rows) {
    if (slice.over()) return shard.walks.resume(membership.timer(MembershipTimer::sweep_more));
    slice.charge(shard.peers.sweep(1, reap) > 0 ? row_cost::remove : row_cost::read);
  }
}

void reap_nodes(MembershipState& membership, Instant now) {
  membership.shard.peers.start_sweep();
  reap_more_nodes(membership, now);
}

void reap_more_nodes(MembershipState& membership, Instant now) {
  ShardState& shard = membership.shard;
  // With many hosted members there are thousands of ticks per probe interval. Start at most one
  // sweep per interval.
  if (!shard.peers.sweeping() && is_nearly_full(shard.members) &&
      now - membership.reaping.crowded_sweep >= shard.options.swim.probe_interval) {
    membership.reaping.crowded_sweep = now;
    shard.peers.start_sweep();
  }
  membership.reaping.sweep_rows = sweep_rows_per_tick;
  sweep_nodes(membership, now);
}

void reap_tick(MembershipState& membership, Instant now) {
  ShardState& shard = membership.shard;
  const SerfOptions& serf = shard.options.serf;
  const TimerId timer = membership.timer(MembershipTimer::reap);
  Slice slice(shard.walks);
  while (!slice.over() && shard.recent_intents.expire(now, serf.recent_intent_timeout, 1) > 0)
    slice.charge(row_cost::update);
  revive_stuck_leavers(membership, now, slice);
  const auto reap = [&](Slot slot) {
    shard.report.member(now, shard.members, shard.serf, slot, MemberEventKind::reap,
                        shard.counters);
    forget_coordinate(membership.coordinates, shard.members.name(slot));
    shard.serf.erase(slot);
    release_row(membership, slot);
    slice.charge(row_cost::remove);
  };
  const SerfMembers::ReapTimeouts timeouts{.reconnect = serf.reconnect_timeout,
                                           .tombstone = serf.tombstone_timeout,
                                           .prune = prune_delay(shard)};
  if (!slice.over() && !shard.report.has_spare_capacity())
    return shard.wheel.arm(timer, now + retry_delay);
  while (slice.take(row_cost::read)) {
    if (!shard.serf.reap(now, timeouts, 1, reap)) continue;
    membership.reaping.leavers_checked = 0;
    return shard.wheel.arm(timer, now + serf.reap_interval);
  }
  shard.resume_walk(timer, slice, now);
}

void start_reaper(MembershipState& membership, Instant now) {
  const Duration interval = membership.shard.options.serf.reap_interval;
  if (interval > Duration::zero())
    membership.shard.wheel.arm(membership.timer(MembershipTimer::reap), now + interval);
}

}  // namespace starling
