// Fetches missing user events from starling peers, using IHAVE, IWANT and id lists.
//
// A node that receives the id of an event it lacks requests the event. Every probe also carries a
// checksum of the recent events. If two nodes' checksums differ, one sends a list of its newest
// events. The other requests the events it lacks and announces those that the list lacks. Both
// repeat this for older events until the checksums of all still older events match. Gossip can
// therefore stop early: missed events are found within a second or two. After a partition, every
// event that some member still holds is recovered without a stream.
//
// Anti-amplification: a response is at most a small multiple of the request's size unless the
// requester has echoed a cookie (wire/extension.h). A node sends lists less often while they get no
// response, because two members may differ permanently if one joined later.
#pragma once

#include "core/event_gossip/state.h"
#include "core/serf/event_buffer.h"

namespace starling {

// Sends the event requests that are due, including retries. Also the timer handler.
void request_events(EventGossipState& event_gossip, Instant now);

// Encodes an event as a message, starting with memberlist's type byte, in shard.user_scratch.
Bytes event_message(ShardState& shard, Instant now, const EventBuffer::Held& event);
// Returns whether the event fits in a datagram. Larger events spread only by push/pull.
bool fits_datagram(const ShardState& shard, const EventBuffer::Held& event);

}  // namespace starling
