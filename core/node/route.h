// Which shard a message belongs to: the owner of the member it is about.
//
// Pings are answered where they arrive, acks and nacks go to the shard whose number their sequence
// carries, user events, queries and their answers to shard 0, where the node remembers which it has
// seen and which it has asked. With one shard everything is its own and none of this runs.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

// The shard of node-wide work: streams, user events, queries, commands.
inline constexpr ShardId shard_zero{0};

// The shard that must apply a message, and whom the message is about.
struct Route {
  ShardId owner{};
  NameHash subject{};  // 0: nobody
};
// Of a message with its type byte first. What cannot be decoded stays here, where it is counted.
Route route_of(ShardState& shard, Bytes message);
// The shard that a sequence number waits in; a number of no shard stays here, unmatched.
ShardId owner_of(const ShardState& shard, SequenceNumber sequence);

// Sends one of namespace mails; a record that is lost because the ring is full is counted.
template <class Kind>
bool post(ShardState& shard, ShardId to, const Kind& mail) {
  const bool sent = shard.queues.send(to, mail);
  ++(sent ? shard.counters.shard_messages_sent : shard.counters.shard_messages_dropped);
  return sent;
}
// The same with messages of a datagram; each counts.
void post_batch(ShardState& shard, ShardId to, const Endpoint& from,
                std::span<const RoutedMessage> routed_messages);
// The same to every other shard.
template <class Kind>
void post_all(ShardState& shard, const Kind& mail) {
  for (std::uint32_t shard_id = 0; shard_id < shard.shards; ++shard_id) {
    const ShardId to{static_cast<std::uint8_t>(shard_id)};
    if (to != shard.id) post(shard, to, mail);
  }
}

}  // namespace starling
