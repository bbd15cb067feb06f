// Starts joins: on command, and periodically with failed members, in case only the network path to
// them was down.
//
// protocol/serf section 6. Each attempt is a join: a push/pull with the node at that address.
#pragma once

#include "core/sync/state.h"

namespace starling {

// Tries to reconnect to a random failed member. Re-arms its own timer.
void reconnect_tick(SyncState& sync, Instant now);

}  // namespace starling
