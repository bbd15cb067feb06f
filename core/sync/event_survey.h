// The survey of provisional events (core/serf/event_buffer.h).
//
// A Serf peer's push/pull does not show whether an event is the copy of one in a sender log, which
// must deliver it in its order. While UDP is blocked, no datagram shows that either. Before it
// delivers such events, the node therefore exchanges the recent events with up to 32 starling peers
// by TCP. Their push/pulls mark the copies. Shard 0 only.
#pragma once

#include "core/sync/state.h"

namespace starling {

// The handler of SyncTimer::survey.
void continue_survey(SyncState& sync, Instant now);

}  // namespace starling
