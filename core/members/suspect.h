// Suspect messages, and how long a suspicion lasts. protocol/memberlist sections 10.3 and 13.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

void apply_suspect(ShardState& shard, Instant now, const Suspect& suspect);
// Begins the suspicion of a member anew, and arms its timer.
void start_suspicion(ShardState& shard, Instant now, Slot slot, NameHash accuser);

// How long a jury sits before the verdict (rounds/quorum_probe.h): its finding comes when the
// suspicion ends.
Duration quorum_probe_duration(const ShardState& shard);

}  // namespace starling
