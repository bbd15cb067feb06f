// Forgetting: nodes that memberlist no longer lists, members that Serf reaps or prunes, old
// intents.
//
// protocol/memberlist section 9, protocol/serf sections 6 and 8. A row of the member table lives
// while either layer knows the member.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

// At the end of a probe round: begins to drop long dead and left nodes from the node list. A list
// of at most a few thousand is done at once, a longer one goes on with every probe tick.
void reap_nodes(ShardState& shard, Instant now);
// At a probe tick: goes on. While the table is short of free rows, it does not wait for the end of
// a round, which is days away in a cluster of a million.
void reap_more_nodes(ShardState& shard, Instant now);

// Serf's reaper; arms its own timer again.
void reap_tick(ShardState& shard, Instant now);
// Warns of long queues and cuts them to their limit.
void queue_check_tick(ShardState& shard, Instant now);

}  // namespace starling
