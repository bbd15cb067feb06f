// The receive path: decodes datagrams into messages and applies each message by type.
//
// Messages are applied in order, except that queries from one datagram are sorted by Lamport time.
// See protocol/memberlist section 4.7.
#pragma once

#include "core/api/budget.h"
#include "core/shard/components.h"
#include "core/state/shard_queues.h"
#include "core/state/shard_state.h"

namespace starling {

// Applies one message that this shard owns. The message starts with its type byte, and `from` is
// the datagram's source.
void apply_message(ShardState& shard, Components& components, Instant now,
                   const RoutedMessage& routed, const Endpoint& from);

// Applies the messages of one datagram that this shard owns, whichever shard received it. Reorders
// the queries in `routed_messages`.
void apply_routed_messages(ShardState& shard, Components& components, Instant now,
                           const Endpoint& from, std::span<RoutedMessage> routed_messages);

struct PacketsTaken {
  std::size_t count = 0;
  std::size_t log_messages = 0;  // those that belong to the sender logs
};
// Processes packets from the front of `packets` while tx buffers remain for replies and `budget` is
// not spent.
PacketsTaken apply_packets(ShardState& shard, Components& components, Instant now,
                           std::span<const RxPacket> packets, const Budget& budget);

}  // namespace starling
