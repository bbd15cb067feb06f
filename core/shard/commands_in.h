// Executes the application's commands. See protocol/serf sections 8 and 9.
#pragma once

#include "core/api/commands.h"
#include "core/shard/components.h"
#include "core/state/shard_state.h"

namespace starling {

// Executes `command` on this shard and reports its completion, now or later.
void apply_command(ShardState& shard, Components& components, Instant now, const Command& command);

}  // namespace starling
