// Event gossip: pushes user events to starling peers in rounds, until each event's stop rule ends
// it (core/serf/stop_rule.h). This is rumor mongering (Demers et al. 1987).
//
// A new event starts a round, but rounds are at least half a gossip interval apart. A rare event is
// therefore sent immediately, and frequent events share packets. The targets of a round have
// distinct addresses, because a node that hosts many members needs only one copy. Serf peers
// receive events through memberlist's gossip, with its usual retransmit count
// (core/node/broadcast.h).
//
// Shard 0 holds the events. It divides a round's targets among the shards in proportion to the
// starling peers that each owns. Each shard picks its targets and sends the packets.
#pragma once

#include "core/node/shard_state.h"
#include "core/serf/event_buffer.h"

namespace starling {

// Starts forwarding a new event that apply_user_event has accepted. `message` is the event as
// received, without memberlist's type byte. `is_local` is true if this node originated the event.
void spread_event(ShardState& shard, Instant now, const UserEvent& event, Bytes message,
                  bool is_local);
// Called at the end of a poll. Starts a round if a new event can be sent immediately.
void event_gossip_tick(ShardState& shard, Instant now);
// Timer handler. Starts the next round, or resumes a round that ran out of tx buffers.
void event_gossip_due(ShardState& shard, Instant now);
// Sends a packet from another shard's round to a member that this shard owns.
void forward_extension(ShardState& shard, ShardId from, const shard_messages::Extension& request);

// gossip_part encodes the event part that carries `rule` into `buffer`. The result is empty for the
// default rule.
using GossipPartBuffer = std::array<std::byte, 2 + gossip_part_bytes>;
Bytes gossip_part(StopRule rule, GossipPartBuffer& buffer);

}  // namespace starling
