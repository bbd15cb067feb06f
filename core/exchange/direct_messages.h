// Notes: what the owner of this node says to the owners of others of our kind
// (wire/direct_message.h).
//
// A note is one datagram: it may be lost, and nobody repeats it here. Whoever gets one is told with
// it whether its sender has shown our cookie, so whether its address is true; before that the owner
// must not answer with more than came.
#pragma once

#include "core/api/commands.h"
#include "core/node/shard_state.h"
#include "wire/extension.h"

namespace starling {

void send_direct_message(ShardState& shard, Instant now, std::uint64_t request_id,
                         const commands::DirectMessage& command);
void take_note(ShardState& shard, Instant now, const Endpoint& from, SyncCookie cookie,
               const DirectMessageFrame& note);

}  // namespace starling
