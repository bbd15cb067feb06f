// Gossip: sends queued updates to a few random members on each tick (protocol/memberlist section
// 14.1). This is the dissemination component of SWIM (Das, Gupta, Motivala 2002).
//
// memberlist sends gossip_nodes packets per tick, regardless of the backlog. Starling does the same
// while the queues fit in those packets. Beyond that, memberlist's queue grows without bound: 1,000
// updates per second in a cluster of a million need 100 times as many packets. Starling instead
// sends surplus rounds, each to newly picked members, until the backlog fits in one tick or the
// allowance (SwimOptions::gossip_bytes_per_second_max) is spent. Each update keeps its retransmit
// count and is only sent sooner.
//
// An overloaded shard sends no surplus rounds. Otherwise gossip would crowd out acks, and each lost
// ack would cause more updates.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

void gossip_tick(ShardState& shard, Instant now);
// Sends one round of queued updates to gossip_nodes members. Returns false if nothing was sent.
bool gossip_round(ShardState& shard, Instant now);
// Returns true if the allowance for surplus gossip covers one more packet.
bool may_send_more(ShardState& shard, Instant now);
// Sends another shard's gossip to a random member of this shard, and fills the remaining space with
// this shard's updates. The packets of one round go to different members.
void forward_shard_gossip(ShardState& shard, Instant now, ShardId from,
                          const shard_messages::Gossip& request);
// Sends surplus rounds between ticks, while the backlog exceeds the packets of one tick.
void gossip_surplus_tick(ShardState& shard, Instant now);

// The maximum number of tx buffers that a tick needs.
inline std::size_t gossip_packets_max(const ShardState& shard) {
  return shard.options.swim.gossip_nodes;
}

}  // namespace starling
