// Removes a member once neither the memberlist layer nor the Serf layer knows it.
//
// See protocol/serf section 6. A row of the member table exists while either layer knows the
// member, and until its last event has been reported.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

// Reports member-reap and removes the member from the Serf layer.
void erase_member(ShardState& shard, Instant now, Slot slot);
// Frees a row if neither layer knows the member and no report is pending.
void release_row(ShardState& shard, Slot slot);

// Returns the time that a leaving member needs to also leave the memberlist layer.
Duration prune_delay(const ShardState& shard);
// Schedules the removal of a member that is still leaving, after prune_delay().
void prune_later(ShardState& shard, Instant now, Slot slot);
void prune_due(ShardState& shard, Instant now, std::uint32_t index);

}  // namespace starling
