// Handles suspect messages and suspicion timeouts (SWIM: Das, Gupta, Motivala 2002; Lifeguard:
// Dadgar, Phillips, Currey 2018). See protocol/memberlist sections 10.3 and 13.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

void apply_suspect(ShardState& shard, Instant now, const Suspect& suspect);
// Starts or restarts the suspicion of a member and arms its timer.
void start_suspicion(ShardState& shard, Instant now, Slot slot, NameHash accuser);

// Returns the duration of the quorum probe (rounds/quorum_probe.h) that runs during the last part
// of a suspicion.
Duration quorum_probe_duration(const ShardState& shard);

}  // namespace starling
