// Accepts and deduplicates user events, and detects missed ones. Runs on shard 0.
//
// See protocol/serf section 9. Senders use consecutive Lamport times, so a skipped time reveals a
// missed event. If gossip does not fill the gap in time, event_gossip/event_repair.h requests the
// event. Events are delivered to the application at the end of the poll (lamport_order.h).
#pragma once

#include "core/event_gossip/state.h"

namespace starling {

// Whether this node has live starling peers, with which it gossips events by id. That gossip
// completes within one tick, so a missing event can be requested while later events are still held
// back.
bool gossips_by_ids(const ShardState& shard);
// Returns how long to wait for an event to arrive by gossip. Each member retransmits it for several
// ticks, and nearly all members have it long before the first sender stops.
Duration gossip_time(const ShardState& shard);
// Checks the Lamport times since the previous check, and arms the repair timer if one is missing.
void check_event_gaps(EventGossipState& event_gossip, Instant now);

}  // namespace starling
