// Decodes and dispatches memberlist's user messages, which carry Serf's messages.
//
// See protocol/serf sections 2 and 5. A new message is rebroadcast with its bytes unchanged.
#pragma once

#include "core/shard/components.h"
#include "core/state/shard_state.h"

namespace starling {

// Applies `message`, which excludes memberlist's type byte. `from` is the datagram's source.
void apply_user_message(ShardState& shard, Components& components, Instant now, Bytes message,
                        const Endpoint& from);

}  // namespace starling
