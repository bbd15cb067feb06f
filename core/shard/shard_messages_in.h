// What the other shards of this node have to say, and which shard a command is for.
#pragma once

#include "core/api/budget.h"
#include "core/node/shard_state.h"

namespace starling {

// Takes mail while the outbox can hold answers. True when there may be more.
bool apply_shard_messages(ShardState& shard, Instant now, const Budget& budget = {});

// Whether shard 0 may take a command now: its answer can be kept, whichever shard gives it,
// and the other shards have room for what it makes them do.
bool takes_commands(const ShardState& shard);
// A command that arrived at shard 0: done here, or sent to the shard that owns its subject.
void route_command(ShardState& shard, Instant now, Bytes record);

}  // namespace starling
