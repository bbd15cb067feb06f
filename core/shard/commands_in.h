// Executes the application's commands. See protocol/serf sections 8 and 9.
#pragma once

#include "core/api/commands.h"
#include "core/node/shard_state.h"
#include "core/shard/components.h"
#include "core/shard/hosting.h"

namespace starling {

// Executes `command` on this shard and reports its completion, now or later.
void apply_command(ShardState& shard, Components components, Instant now, const Command& command);

// Reports the completion of a commands::Host.
void complete_host_command(ShardState& shard, Instant now, std::uint64_t request_id,
                           HostError error);

}  // namespace starling
