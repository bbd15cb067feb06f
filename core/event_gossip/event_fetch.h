// Fetches missing user events from starling peers: a node that receives the id of an event that it
// lacks (IHAVE) requests the event (IWANT). Also decides when to compare the recent events
// (event_comparison.h).
#pragma once

#include "core/event_gossip/state.h"
#include "core/serf/event_buffer.h"

namespace starling {

// Sends the event requests that are due, including retries. Also the timer handler.
void request_events(EventGossipState& event_gossip, Instant now);

// Encodes an event as a message, starting with memberlist's type byte, in shard.user_scratch.
Bytes event_message(ShardState& shard, Instant now, const EventBuffer::Held& event);
// Returns an upper bound on the size of that message.
std::size_t encoded_bytes_max(const EventBuffer::Held& event);
// The limit for a response. It may exceed the packet size, as an event of a Serf peer can.
std::size_t fetched_bytes_max(const ShardState& shard);
// Records that a peer has requested the event, and is sent `message`.
void count_served(ShardState& shard, const EventBuffer::Held& event, Bytes message);
// Returns whether the event fits in a datagram. Larger events spread only by push/pull.
bool fits_datagram(const ShardState& shard, const EventBuffer::Held& event);

}  // namespace starling
