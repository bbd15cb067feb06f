// Queueing what gossip carries, and taking it out again in the right order.
//
// protocol/memberlist section 14, protocol/serf section 5. Membership updates go first, then Serf's
// intents, queries and events, each seeing the room that is left.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

// memberlist names a broadcast after its subject, so that the newest statement about a member
// replaces the older ones; refutations have a name of their own (section 10.5).
constexpr Subject subject_of(Slot slot) {
  return Subject{to_number(slot)};
}
Subject refutation_subject(const ShardState& shard, const Hosted& member);

// Encodes and queues a statement about a member. `ticket` as in Waiters; 0: nobody waits.
template <class Message>
void broadcast(ShardState& shard, Subject subject, const Message& message, Ticket ticket = 0) {
  std::array<std::byte, 4096> buffer;
  Writer out(buffer);
  encode(message, out);
  CHECK(out.ok());  // names and metadata are bounded when they come in
  shard.broadcasts.enqueue(subject, out.written(), ticket);
}

// Queues a Serf message (its type byte first), in the queue of its kind.
enum class SerfQueue : std::uint8_t { intents, queries };
void broadcast_serf(ShardState& shard, SerfQueue queue, Bytes message, Ticket ticket = 0);

// The members that get a user event with gossip. Members of our kind hear of most events otherwise
// (rounds/event_gossip.h). A packet to one of them counts for what it leaves out, too, so a member
// of another kind gets exactly as many copies as it would among its like.
enum class Readers : std::uint8_t { everybody, strangers };
void broadcast_event(ShardState& shard, Bytes message, Readers readers);

// Whether any message is queued.
inline bool anything_to_gossip(const ShardState& shard) {
  return !shard.broadcasts.empty() || !shard.intent_queue.empty() || !shard.query_queue.empty() ||
         !shard.event_queue.empty();
}
// Adds queued messages to a datagram, `bytes_max` of them including each part's overhead. `kin`: it
// goes to a member of our kind.
void fill_broadcasts(ShardState& shard, CompoundBuilder& builder, std::size_t bytes_max,
                     bool starling_peers = false);

// memberlist's and Serf's transmit limits as of now.
std::uint32_t membership_transmits(const ShardState& shard);
std::uint32_t serf_transmits(const ShardState& shard);

}  // namespace starling
