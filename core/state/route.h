// Routes each received message to the shard that must process it.
//
// A message about a member goes to that member's owner. A ping is handled by the shard that
// receives it. Acks and nacks go to the shard encoded in their sequence number. User events,
// queries and query responses go to shard 0, which holds the deduplication buffers and open
// queries. A node with one shard skips routing.
#pragma once

#include <bit>
#include <concepts>

#include "core/state/shard_state.h"

namespace starling {

// The shard that handles node-wide work: streams, user events, queries and commands.
inline constexpr ShardId shard_zero{0};

// The shard that must apply a message, and the member that the message is about.
struct Route {
  ShardId owner{};
  NameHash subject{};  // 0 if the message is not about a member
};
// Routes a message that starts with its type byte. An undecodable message stays on this shard,
// which counts it as dropped.
Route route_of(ShardState& shard, Bytes message);
// Returns the shard that waits for this sequence number, or this shard if the encoded id is
// invalid.
ShardId owner_of(const ShardState& shard, SequenceNumber sequence);

// Sends a shard message of any channel. If the ring is full, counts a drop and returns
// false.
template <class Kind>
bool post(ShardState& shard, ShardId to, const Kind& shard_message) {
  const bool sent = shard.queues.send(to, shard_message);
  ++(sent ? shard.counters.shard_messages_sent : shard.counters.shard_messages_dropped);
  return sent;
}
// Sends messages of one datagram as a batch. Each message is counted separately.
void post_batch(ShardState& shard, ShardId to, const Endpoint& from,
                std::span<const RoutedMessage> routed_messages);
// Sends a message to every other shard.
template <class Kind>
void post_all(ShardState& shard, const Kind& shard_message) {
  for (std::uint32_t shard_id = 0; shard_id < shard.shards; ++shard_id) {
    const ShardId to{static_cast<std::uint8_t>(shard_id)};
    if (to != shard.id) post(shard, to, shard_message);
  }
}

constexpr std::uint32_t bit_of(ShardId shard_id) {
  return 1u << static_cast<unsigned>(shard_id);
}

// Returns a bit mask of all shards except this one.
constexpr std::uint32_t other_shards(const ShardState& shard) {
  const std::uint32_t all = shard.shards == 32 ? ~0u : (1u << shard.shards) - 1;
  return all & ~bit_of(shard.id);
}

template <std::invocable<ShardId> Fn>
void for_each_shard(std::uint32_t shards, Fn&& fn) {
  for (; shards != 0; shards &= shards - 1) {
    fn(ShardId{static_cast<std::uint8_t>(std::countr_zero(shards))});
  }
}

}  // namespace starling
