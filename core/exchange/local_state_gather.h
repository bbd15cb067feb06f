// Our state for a push/pull when several shards hold it: asked for, gathered, put together.
//
// shard 0 asks every shard for its part and gets pointers to bytes that stay as they are
// until it says it is done with them. One gathering runs at a time; sessions that want a state
// meanwhile wait for the next. With one shard the state is written at once.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

// Starts a gathering if none runs. False: there is nothing to gather, the only shard is this one.
bool start_gathering(ShardState& shard, Instant now);
// A shard is asked for its part.
void give_local_state(ShardState& shard, ShardId to, const shard_messages::LocalStateRequest& mail);
// A part has come; true when it was the last. The parts are in node.image until the next start.
bool take_local_state(ShardState& shard, ShardId from, const shard_messages::LocalState& mail);

}  // namespace starling
