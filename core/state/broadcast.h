// Queues messages for gossip and fills packets from the queues in priority order.
//
// See protocol/memberlist section 14 and protocol/serf section 5. Membership updates go first.
// Serf's intents, queries and events follow, each using the space that remains.
#pragma once

#include "core/state/shard_state.h"

namespace starling {

// No anti-entropy repairs a query. Doubling its transmissions squares the probability of a miss.
inline constexpr std::uint32_t query_transmit_factor = 2;

// Identifies a command that waits for a broadcast to be sent; 0 if there is none.
using Ticket = std::uint32_t;

// Returns the key under which updates about a member are queued. As in memberlist, a newer update
// replaces an older one with the same subject. Refutations use a separate subject (section 10.5).
constexpr Subject subject_of(Slot slot) {
  return Subject{to_number(slot)};
}
Subject refutation_subject(const ShardState& shard, const Hosted& member);

// Encodes and queues an update about a member. `ticket` identifies a waiter (see Waiters), or is 0.
template <class Message>
void broadcast(ShardState& shard, Subject subject, const Message& message, Ticket ticket = 0) {
  std::array<std::byte, 4096> buffer;
  Writer out(buffer);
  encode(message, out);
  CHECK(out.ok());  // the lengths of names and metadata are checked on receipt
  shard.broadcasts.enqueue(subject, out.written(), ticket);
}

enum class SerfQueue : std::uint8_t { intents, queries };
// Queues a Serf message, which starts with its type byte, in the given queue.
void broadcast_serf(ShardState& shard, SerfQueue queue, Bytes message, Ticket ticket = 0);

// Selects the peers that receive a user event through the broadcast queue. Starling peers get most
// events through event_gossip/rounds.h instead, so packets to them omit events marked `serf_peers`.
// Such a packet still counts toward the event's transmit limit, so a Serf peer gets as many copies
// as in a pure Serf cluster.
enum class Recipients : std::uint8_t { all, serf_peers };
void broadcast_event(ShardState& shard, Bytes message, Recipients recipients);
// Queues the Serf copy of an event for the peers that have no sender logs, if there are any.
void broadcast_serf_copy(ShardState& shard, Bytes message);

// Whether any message is queued.
inline bool has_queued_gossip(const ShardState& shard) {
  return !shard.broadcasts.empty() || !shard.intent_queue.empty() || !shard.query_queue.empty() ||
         !shard.event_queue.empty();
}
// Adds queued messages to a datagram, up to `bytes_max` including the overhead of each part.
// `starling_peers` is true if the recipient is a starling peer.
void fill_broadcasts(ShardState& shard, CompoundBuilder& builder, std::size_t bytes_max,
                     bool starling_peers = false);

// The current transmit limits of memberlist and Serf.
std::uint32_t membership_transmits(const ShardState& shard);
std::uint32_t serf_transmits(const ShardState& shard);

}  // namespace starling
