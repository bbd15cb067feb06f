// Direct messages between the applications of starling peers (wire/direct_message.h).
//
// A direct message is one best-effort datagram, or its fragments. Each received
// message is reported with a flag that shows whether the sender echoed this node's cookie, which
// proves its source address. Until then, the application must not respond with more bytes than it
// received.
#pragma once

#include "core/api/commands.h"
#include "core/state/shard_state.h"
#include "wire/extension.h"

namespace starling {

// Picks a shard, weighted by its number of peers that have the service for `content`.
ShardId random_recipient_shard(ShardState& shard, Bytes content);
void send_direct_message(ShardState& shard, Instant now, std::uint64_t request_id,
                         const commands::DirectMessage& command);
void apply_direct_message(ShardState& shard, Instant now, const Endpoint& from, SyncCookie cookie,
                          const DirectMessageFrame& frame, bool fleet = false);
// Returns the message of a datagram with EngineOptions::fleet_label, including its type byte.
// Returns nothing, and counts a drop, unless it has exactly one.
Bytes open_fleet_packet(ShardState& shard, Instant now, const RxPacket& packet);

}  // namespace starling
