// Handles messages from the other shards of this node, and routes commands to shards.
#pragma once

#include "core/api/budget.h"
#include "core/shard/components.h"
#include "core/state/shard_state.h"

namespace starling {

// Applies shard messages while tx buffers remain for replies. Returns true if more may be waiting.
bool apply_shard_messages(ShardState& shard, Components& components, Instant now,
                          const Budget& budget = {});

// Returns whether shard 0 may take a command now. That requires space for the completion event on
// any shard, and space in the other shards' queues.
bool accepts_commands(const ShardState& shard, const Components& components);
// On shard 0: executes a serialized command, or forwards it to the shard that owns its subject.
void route_command(ShardState& shard, Components& components, Instant now, Bytes record);

}  // namespace starling
