// Failed members are tried again, in case only the way to them was broken.
//
// protocol/serf section 6. A try is a join: a push/pull with whoever is there.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

// Tries a random failed member; arms its own timer again.
void reconnect_tick(ShardState& shard, Instant now);
// shard 0 joins whoever is there.
void dial_again(ShardState& shard, Instant now, const Endpoint& at);

}  // namespace starling
