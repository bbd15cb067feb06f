// Accepts the liveness connections that observers hold open to detect this process's exit.
//
// The connections stay idle; the kernel closes them when the process exits
// (rounds/liveness_dial.h). Each starts as a normal session, subject to the usual deadline and
// admission policy. It is taken over once its first message has arrived, which requires the cluster
// key. The limits are LivenessConnections::inbound_max in total and LivenessConnections::source_max
// per source. Beyond them the stream is closed, and the observer relies on heartbeats alone.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

// Takes over the stream of a session that received a LivenessHello. Returns false at a limit.
bool accept_liveness(ShardState& shard, const Session& session);
// Handles an event on a stream that has no session.
void apply_inbound_liveness_event(ShardState& shard, const StreamEvent& event);

}  // namespace starling
