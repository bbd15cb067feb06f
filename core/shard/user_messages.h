// The user messages of memberlist, which carry Serf's: read, and given to whoever acts on them.
//
// protocol/serf sections 2 and 5. A message that is news is passed on as the bytes that arrived.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

// Without memberlist's type byte. `from` is the datagram's source.
void apply_user_message(ShardState& shard, Instant now, Bytes message, const Endpoint& from);

}  // namespace starling
