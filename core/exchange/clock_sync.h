// Lamport clock synchronization over UDP, for a node that has streams (TCP) disabled and therefore
// cannot learn the clocks from a push/pull.
//
// If a node's clocks are far behind, other members reject its events, queries and leave intent as
// too old. Its join therefore waits for the peer's clocks, and it requests them again at every
// table comparison. The response is the same size as the request. Shard 0 only.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

void request_clocks(ShardState& shard, const Endpoint& peer);
void send_clock_response(ShardState& shard, const Endpoint& to, SyncCookie cookie);
// Applies a response that echoed this node's cookie. `dial` belongs to the join that sent the
// request, if any.
void apply_clocks(ShardState& shard, Instant now, const ClockSync& theirs,
                  const DialOptions& dial = {});
// Applies a peer's event clock, which separates old events from new ones. Push/pull uses this too.
void apply_event_clock(ShardState& shard, Instant now, LamportTime time, const DialOptions& dial);

}  // namespace starling
