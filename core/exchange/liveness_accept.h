// Tethers of others: streams that those who watch us hold, so that they learn when we end.
//
// We do nothing with them: when this process ends, its kernel closes them (rounds/liveness_dial.h).
// Each begins as any stream does, as a session with its deadline and its share of the room, and is
// taken over when its first message is there, which nobody can say without the cluster's key.
// Bound: Tethers::taken_max, and of one source Tethers::source_max; beyond them the stream is
// closed, and the watcher goes by silence alone.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

// Takes the stream over from a session whose message it was. False: there is no room.
bool accept_liveness(ShardState& shard, const Session& session);
// An event of a stream that has no session.
void apply_inbound_liveness_event(ShardState& shard, const StreamEvent& event);

}  // namespace starling
