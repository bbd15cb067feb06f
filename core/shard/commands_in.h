// Commands of the engine's owner. protocol/serf sections 8 and 9.
#pragma once

#include "core/api/commands.h"
#include "core/node/shard_state.h"
#include "core/shard/hosting.h"

namespace starling {

void apply_command(ShardState& shard, Instant now, const Command& command);

// The answer to a command that took a member in.
void answer_host(ShardState& shard, Instant now, std::uint64_t request_id, HostProblem problem);

}  // namespace starling
