// Lamport clock synchronization over UDP, for a node that has streams (TCP) disabled and therefore
// cannot learn the clocks from a push/pull.
//
// If a node's clocks are far behind, other members reject its events, queries and leave intent as
// too old. Its join therefore waits for the peer's clocks, and it requests them again at every
// table comparison. The response is the same size as the request. Shard 0 only.
#pragma once

#include "core/sync/state.h"

namespace starling {

void send_clock_response(ShardState& shard, const Endpoint& to, SyncCookie cookie);
// Applies a response that echoed this node's cookie. `dial` belongs to the join that sent the
// request, if any.
void apply_clocks(SyncState& sync, Instant now, const ClockSync& theirs,
                  const DialOptions& dial = {});

}  // namespace starling
