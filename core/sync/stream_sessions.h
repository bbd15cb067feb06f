// Stream sessions: serves inbound requests, and dials push/pulls and fallback pings.
//
// protocol/memberlist sections 5, 11.2 and 15. Each connection carries one request and at most one
// response. Node states are applied as they arrive, in bounded memory (see merge.h).
#pragma once

#include "core/sync/state.h"

namespace starling {

// Timer handler of the session at `index`.
void session_due(SyncState& sync, Instant now, std::uint32_t index);

// Starts a push/pull with `peer`.
void dial_push_pull(SyncState& sync, Instant now, const Endpoint& peer, const DialOptions& options);
// Called when all shards have delivered their parts. Writes the state to the waiting sessions.
void state_gathered(SyncState& sync);

}  // namespace starling
