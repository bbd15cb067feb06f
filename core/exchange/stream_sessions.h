// Stream sessions: serves inbound requests, and dials push/pulls and fallback pings.
//
// protocol/memberlist sections 5, 11.2 and 15. Each connection carries one request and at most one
// response. Node states are applied as they arrive, in bounded memory (see merge.h).
#pragma once

#include "core/node/shard_state.h"

namespace starling {

void apply_stream_event(ShardState& shard, Instant now, const StreamEvent& event);
// Timer handler of the session at `index`.
void session_due(ShardState& shard, Instant now, std::uint32_t index);

// Starts a push/pull with `peer`.
void dial_push_pull(ShardState& shard, Instant now, const Endpoint& peer,
                    const DialOptions& options);
// A fallback ping for dial_ping(). The ShardListener receives an ack before the
// deadline.
struct StreamPing {
  SequenceNumber sequence;
  Instant deadline;
  Bytes message;  // the encoded ping
};
// Returns false if the ping was not started, for example because no session is free.
bool dial_ping(ShardState& shard, Instant now, const Endpoint& target, const StreamPing& ping);
// Called when all shards have delivered their parts. Writes the state to the waiting sessions.
void state_gathered(ShardState& shard, Instant now);
// Picks a random live member. Returns nullopt if there is none, or if the choice was delegated to
// another shard. That shard responds with a shard message that contains the member and `use`.
std::optional<Slot> pick_sync_peer(ShardState& shard, Instant now, PeerUse use);
// Handles another shard's request for a random member of this shard.
void report_random_peer(ShardState& shard, ShardId to, const shard_messages::PeerRequest& message);
// Picks a random live member that this shard owns.
std::optional<Slot> random_peer(ShardState& shard);
// Starts the periodic push/pull with a random live member. Re-arms its own timer.
void push_pull_tick(ShardState& shard, Instant now);

}  // namespace starling
