// Accepts and deduplicates user events, and detects missed ones. Runs on shard 0.
//
// See protocol/serf section 9. Senders use consecutive Lamport times, so a skipped time reveals a
// missed event. If gossip does not fill the gap in time, exchange/event_repair.h requests the
// event. Events are delivered to the application at the end of the poll (lamport_order.h).
#pragma once

#include "core/node/shard_state.h"

namespace starling {

// Returns true if the event is new and should be gossiped.
bool apply_user_event(ShardState& shard, Instant now, const UserEvent& event, EventSource source);

// Returns a stored event's parts, copied into `buffer`, with the current age of a Serf copy.
using EventPartsBuffer = std::array<std::byte, event_parts_bytes_max>;
Bytes parts_to_send(Instant now, const EventBuffer::Event& event, EventPartsBuffer& buffer);
// Stores the Serf copy of an event from a sender log, without delivering it. Returns true if it is
// new. `hops` is for traces.
bool store_log_event(ShardState& shard, Instant now, const UserEvent& event, EventSource source,
                     std::uint8_t hops);
// Whether `event` is the Serf copy of an event in a sender log, and this node receives such logs.
bool is_serf_copy(const ShardState& shard, const UserEvent& event);

// Whether this node has live starling peers, with which it gossips events by id. That gossip
// completes within one tick, so a missing event can be requested while later events are still held
// back.
bool gossips_by_ids(const ShardState& shard);
// Returns how long to wait for an event to arrive by gossip. Each member retransmits it for several
// ticks, and nearly all members have it long before the first sender stops.
Duration gossip_time(const ShardState& shard);
// Checks the Lamport times since the previous check, and arms the repair timer if one is missing.
void check_event_gaps(ShardState& shard, Instant now);

}  // namespace starling
