// Reaping: removes dead and left nodes from memberlist's node list, and expires Serf's members and
// intents. See protocol/memberlist section 9 and protocol/serf sections 6 and 8.
//
// A row of the member table stays allocated while either layer knows the member.
#include "core/coordinates/coordinates.h"
#include "core/membership/remove.h"
#include "core/membership/state.h"

namespace starling {

namespace {

// The maximum number of rows examined in one poll. Removing a row takes about a microsecond, and
// skipping one takes a few nanoseconds.
constexpr std::uint32_t reap_budget = 4096;
// The retry delay when the budget ran out or the application has not drained its events.
constexpr Duration retry_delay = std::chrono::milliseconds(100);

// Resets members that are stuck in the leaving status to alive. A leave takes two broadcast
// timeouts plus the propagation delay. A member that is still alive after twice that time has
// rejoined, and its join intent was lost or overtaken by an older intent. Serf would show such a
// member as leaving forever.
void revive_stuck_leavers(ShardState& shard, Instant now) {
  const SerfOptions& serf = shard.options.serf;
  const Duration timeout = 2 * (2 * serf.broadcast_timeout + serf.leave_propagate_delay);
  // Iterate backward, because removing an entry moves the last entry into its position.
  auto index = static_cast<std::uint32_t>(shard.serf.leaving().size());
  for (std::uint32_t examined = 0; index > 0 && examined < reap_budget; ++examined) {
    const Slot slot = shard.serf.leaving()[--index];
    if (shard.is_self(slot) || !shard.members.listed(slot)) continue;
    if (shard.members.state(slot) != MemberState::alive) continue;
    if (now - shard.serf.gone_since(slot) <= timeout) continue;
    shard.serf.cancel_leave(slot);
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

void sweep_nodes(MembershipState& membership, Instant now) {
  membership.shard.peers.sweep(reap_budget,
                               [&](Slot slot) { return reap_node(membership, now, slot); });
}

// Returns true if less than an eighth of the rows is free.
bool is_nearly_full(const MemberTable& members) {
  return members.capacity() - members.size() < members.capacity() / 8;
}

}  // namespace

void reap_nodes(MembershipState& membership, Instant now) {
  membership.shard.peers.start_sweep();
  sweep_nodes(membership, now);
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
  sweep_nodes(membership, now);
}

void reap_tick(MembershipState& membership, Instant now) {
  ShardState& shard = membership.shard;
  const SerfOptions& serf = shard.options.serf;
  shard.recent_intents.expire(now, serf.recent_intent_timeout);
  revive_stuck_leavers(shard, now);
  bool finished = true;
  if (shard.report.has_spare_capacity()) {
    finished =
        shard.serf.reap(now,
                        {.reconnect = serf.reconnect_timeout,
                         .tombstone = serf.tombstone_timeout,
                         .prune = prune_delay(shard)},
                        reap_budget, [&](Slot slot) {
                          shard.report.member(now, shard.members, shard.serf, slot,
                                              MemberEventKind::reap, shard.counters);
                          forget_coordinate(membership.coordinates, shard.members.name(slot));
                          shard.serf.erase(slot);
                          release_row(membership, slot);
                        });
  }
  shard.wheel.arm(membership.timer(MembershipTimer::reap),
                  now + (finished ? serf.reap_interval : retry_delay));
}

void start_reaper(MembershipState& membership, Instant now) {
  const Duration interval = membership.shard.options.serf.reap_interval;
  if (interval > Duration::zero())
    membership.shard.wheel.arm(membership.timer(MembershipTimer::reap), now + interval);
}

}  // namespace starling
