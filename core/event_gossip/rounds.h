// Event gossip: pushes user events to starling peers in rounds, until each event's stop rule ends
// it (core/serf/stop_rule.h). This is rumor mongering (Demers et al. 1987).
//
// A new event starts a round, but rounds are at least half a gossip interval apart. A rare event is
// therefore sent immediately, and frequent events share packets. The targets of a round have
// distinct addresses, because a node that hosts many members needs only one copy. Serf peers
// receive events through memberlist's gossip, with its usual retransmit count
// (core/state/broadcast.h).
//
// Shard 0 holds the events. It divides a round's targets among the shards in proportion to the
// starling peers that each owns. Each shard picks its targets and sends the packets.
#pragma once

#include "core/event_gossip/state.h"
#include "core/serf/event_buffer.h"

namespace starling {

// Timer handler. Starts the next round, or resumes a round that ran out of tx buffers.
void event_gossip_due(EventGossipState& event_gossip, Instant now);
// Sends a packet from another shard's round to a member that this shard owns.
void forward_extension(EventGossipState& event_gossip, ShardId from,
                       const event_gossip_messages::Extension& request);

}  // namespace starling
