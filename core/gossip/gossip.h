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
//
// This is the only header that other directories use; see state/component.h.
#pragma once

#include "core/state/component.h"

namespace starling {

struct GossipState;

ComponentNeeds gossip_needs(const EngineOptions& options);
Component<GossipState> make_gossip(const ComponentSetup& setup);
void on_shard_message(GossipState& gossip, Instant now, ShardId from, Bytes record);
void on_timer(GossipState& gossip, Instant now, TimerId id);

// Sends one round of queued updates to gossip_nodes members. Returns false if nothing was sent.
bool gossip_round(GossipState& gossip, Instant now);
// Returns true if the allowance for surplus gossip covers one more packet.
bool may_send_more(ShardState& shard, Instant now);

// The maximum number of tx buffers that a tick needs.
inline std::size_t gossip_packets_max(const ShardState& shard) {
  return shard.options.swim.gossip_nodes;
}

// Arms the gossip timer if there is anything to gossip. Call at the end of each poll.
void arm_gossip(GossipState& gossip, Instant now);

// Sets the phase of the ticks and arms the queue check. Call once.
void start_gossip(GossipState& gossip, Instant now);

}  // namespace starling
