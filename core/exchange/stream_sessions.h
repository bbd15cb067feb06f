// What happens on streams: serving peers, push/pull with them, and fallback pings.
//
// protocol/memberlist sections 5, 11.2 and 15. One request per connection and at most one answer.
// Node states are applied as they arrive, in bounded memory (see merge.h).
#pragma once

#include "core/node/shard_state.h"

namespace starling {

void apply_stream_event(ShardState& shard, Instant now, const StreamEvent& event);
// A session's time is over.
void session_due(ShardState& shard, Instant now, std::uint32_t index);

// Starts an exchange of full states with `peer`.
void dial_push_pull(ShardState& shard, Instant now, const Endpoint& peer,
                    const DialOptions& options);
// Starts a fallback ping; an ack in time is reported with stream_ping_acked.
struct StreamPing {
  SequenceNumber sequence;
  Instant deadline;
  Bytes message;  // the encoded ping
};
void dial_ping(ShardState& shard, Instant now, const Endpoint& target, const StreamPing& ping);
// The parts of all shards are there: writes the states that wait for them.
void state_gathered(ShardState& shard, Instant now);
// A live member to exchange states with. Nothing when another shard was asked for one: it will mail
// who it is, and the use that was named.
std::optional<Slot> draw_peer(ShardState& shard, Instant now, PeerUse use);
// Another shard: names one of its members.
void name_peer(ShardState& shard, ShardId to, const shard_messages::PeerWanted& mail);
// One of this shard's own members.
std::optional<Slot> random_peer(ShardState& shard);
// The periodic exchange with a random live member; arms its own timer again.
void push_pull_tick(ShardState& shard, Instant now);

}  // namespace starling
