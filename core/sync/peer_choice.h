// Picks the random peer for a periodic push/pull or an event repair, among the members of all
// shards.
#pragma once

#include "core/sync/state.h"

namespace starling {

// Picks a random live member. Returns nullopt if there is none, or if the choice was delegated to
// another shard. That shard responds with a shard message that contains the member and `use`.
std::optional<Slot> pick_sync_peer(ShardState& shard, Instant now, PeerUse use);
// Handles another shard's request for a random member of this shard.
void report_random_peer(ShardState& shard, ShardId to, const sync_messages::PeerRequest& message);
// Picks a random live member that this shard owns.
std::optional<Slot> random_peer(ShardState& shard);
// Starts the periodic push/pull with a random live member. Re-arms its own timer.
void push_pull_tick(SyncState& sync, Instant now);

// Requests the missing events from the member `name` at `peer`.
void repair_events_from(SyncState& sync, Instant now, std::string_view name, const Endpoint& peer);

}  // namespace starling
