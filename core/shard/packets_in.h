// Received datagrams: peeled into messages, then each message applied by its kind, in order; but
// queries that came together by their Lamport times.
//
// protocol/memberlist section 4.7.
#pragma once

#include "core/api/budget.h"
#include "core/node/shard_queues.h"
#include "core/node/shard_state.h"

namespace starling {

// One message, type byte first, that this shard owns. `from` is the datagram's source.
void apply_message(ShardState& shard, Instant now, const RoutedMessage& routed,
                   const Endpoint& from);

// Messages of one datagram that another shard took in, all about what this shard owns. Queries
// among them change places.
void apply_routed_messages(ShardState& shard, Instant now, const Endpoint& from,
                           std::span<RoutedMessage> routed_messages);

// Takes packets from the front while the outbox can hold answers and there is time; how many.
std::size_t apply_packets(ShardState& shard, Instant now, std::span<const RxPacket> packets,
                          const Budget& budget);

}  // namespace starling
