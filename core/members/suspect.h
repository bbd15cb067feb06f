// Handles suspect messages and suspicion timeouts (SWIM: Das, Gupta, Motivala 2002; Lifeguard:
// Dadgar, Phillips, Currey 2018). See protocol/memberlist sections 10.3 and 13.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

void apply_suspect(ShardState& shard, Instant now, const Suspect& suspect);
// Starts the suspicion of a member that has none.
void start_suspicion(ShardState& shard, Instant now, Slot slot, NameHash accuser);
// Forgets the suspicion of a member. Does nothing if none is running.
void end_suspicion(ShardState& shard, Instant now, Slot slot);

}  // namespace starling
