// Gathers the parts of the local push/pull state from all shards.
//
// Shard 0 requests a part from every shard and receives pointers to bytes that remain unchanged
// until its next request. Only one gather runs at a time; sessions that need a state wait for it.
// With a single shard the state is written immediately.
#pragma once

#include "core/sync/state.h"

namespace starling {

// Starts a gather unless one is running. Returns false if this is the only shard.
bool start_gathering(SyncState& sync, Instant now);
// Handles a request for this shard's part.
void begin_local_state_part(SyncState& sync, const sync_messages::LocalStateRequest& message);
// Writes the requested part, and sends it when it is complete. Returns true if work remains.
bool continue_local_state_part(SyncState& sync, Instant now, const Budget& budget);
// Stores a received part and returns true if it was the last. The parts remain valid until the next
// gather starts.
bool receive_local_state_part(SyncState& sync, ShardId from,
                              const sync_messages::LocalState& message);

}  // namespace starling
