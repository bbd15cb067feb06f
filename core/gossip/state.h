// The private state of core/gossip on one shard.
#pragma once

#include <limits>

#include "core/gossip/gossip.h"
#include "core/gossip/messages.h"
#include "core/swim/recent_targets.h"

namespace starling {

enum class GossipTimer : std::uint32_t {
  gossip,
  gossip_surplus,
  queue_check,
  queue_prune,
  count,
};

struct GossipState {
  explicit GossipState(const ComponentSetup& setup);

  ShardState& shard;
  const ComponentTimers<GossipTimer> timer;

  // Credits for weighted round-robin over target groups. Each shard has two groups: its Serf peers
  // and its starling peers.
  static constexpr std::int64_t no_credit = std::numeric_limits<std::int64_t>::min();
  std::array<std::int64_t, 2 * shards_max> due = [] {
    std::array<std::int64_t, 2 * shards_max> none;
    none.fill(no_credit);
    return none;
  }();
  std::array<RecentTargets, shards_max> recent;       // recent local targets, by originating shard
  std::array<std::uint64_t, 2 * shards_max> turns{};  // by originating shard and group
  std::array<Dissemination*, 3> pruned{};             // the queues that a check has yet to prune
  Instant last_tick{};            // last tick, or the start; later ticks follow at whole intervals
  Instant last_announce_round{};  // last extra round for announcements by id
  Instant sample_exhausted_at = Instant::min();  // the poll in which a sample ran out of attempts
};

void gossip_tick(GossipState& gossip, Instant now);
// Sends another shard's gossip to a random member of this shard, and fills the remaining space with
// this shard's updates. The packets of one round go to different members.
void forward_shard_gossip(GossipState& gossip, Instant now, ShardId from,
                          const gossip_messages::Gossip& request);
// Sends surplus rounds between ticks, while the backlog exceeds the packets of one tick.
void gossip_surplus_tick(GossipState& gossip, Instant now);
// Warns about long Serf broadcast queues and prunes them to their limit.
void queue_check_tick(GossipState& gossip, Instant now);

}  // namespace starling
