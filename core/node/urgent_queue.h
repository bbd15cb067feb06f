// Queues urgent updates: deaths, and the refutations and rejoins that reverse a death.
//
// detector/urgent.h forwards them immediately instead of at the next gossip tick. An urgent update
// has the same transmit limit as any other update; it is only sent sooner.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

// Marks the queued update about `subject` as urgent, at most three times per second and subject.
void make_urgent(ShardState& shard, Instant now, Subject subject);

}  // namespace starling
