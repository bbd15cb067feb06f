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

#include "core/node/shard_state.h"
#include "core/serf/event_buffer.h"

namespace starling {

// Handles a message of wire/extension.h, including its type byte.
void apply_extension(ShardState& shard, Instant now, Bytes message, const Endpoint& from);
// Returns the checksum of the recent events that pings and acks carry. Callable on any shard.
std::uint32_t recent_events_sum(const ShardState& shard);
// Maximum size of an event id list.
inline constexpr std::size_t event_list_bytes_max = 1'024;
// Handles the event checksum `sum` received from `peer`. Callable on any shard.
void on_peer_event_checksum(ShardState& shard, Instant now, const Endpoint& peer,
                            std::uint32_t sum);
// Sends `peer` the ids of the newest events. The peer requests those it lacks and announces those
// that the list lacks.
void send_event_list(ShardState& shard, Instant now, const Endpoint& peer);
// Records that this node can now distinguish events from before its join from later ones, because a
// push/pull has happened or was due. Until then the node neither sends nor processes id lists: a
// new node lacks all past events, so it would fetch them and deliver them as new.
void set_past_known(ShardState& shard);
// Records the start of a join. With `ignore_old`, the first event clock received determines which
// events are old, even if it comes from a member other than the one being joined.
void on_join_started(ShardState& shard, bool ignore_old);
// Returns whether a join with `ignore_old` is still waiting for that event clock.
bool is_ignoring_old_events(const ShardState& shard);
// Sends the event requests that are due, including retries. Also the timer handler.
void request_events(ShardState& shard, Instant now);

// Encodes an event as a message, starting with memberlist's type byte, in shard.user_scratch.
Bytes event_message(ShardState& shard, Instant now, const EventBuffer::Held& event);
// Returns whether the event fits in a datagram. Larger events spread only by push/pull.
bool fits_datagram(const ShardState& shard, const EventBuffer::Held& event);

}  // namespace starling
