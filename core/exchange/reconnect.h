// Periodically reconnects to failed members, in case only the network path to them was down.
//
// protocol/serf section 6. Each attempt is a join: a push/pull with the node at that address.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

// Tries to reconnect to a random failed member. Re-arms its own timer.
void reconnect_tick(ShardState& shard, Instant now);
// Makes shard 0 join the node at `at`.
void dial_again(ShardState& shard, Instant now, const Endpoint& at);

}  // namespace starling
