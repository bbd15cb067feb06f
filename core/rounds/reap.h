// Reaping: removes dead and left nodes from memberlist's node list, and expires Serf's members and
// intents. See protocol/memberlist section 9 and protocol/serf sections 6 and 8.
//
// A row of the member table stays allocated while either layer knows the member.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

// Starts a sweep that removes long-dead and left nodes from the node list. Called at the end of a
// probe round. A list of up to a few thousand nodes is swept at once; a longer sweep continues on
// each probe tick.
void reap_nodes(ShardState& shard, Instant now);
// Continues the sweep on a probe tick. If the table is nearly full, starts a sweep without waiting
// for the end of the probe round, which takes days in a cluster of a million.
void reap_more_nodes(ShardState& shard, Instant now);

// Runs Serf's reaper and rearms the timer.
void reap_tick(ShardState& shard, Instant now);
// Warns about long Serf broadcast queues and prunes them to their limit.
void queue_check_tick(ShardState& shard, Instant now);

}  // namespace starling
