// Lamport clocks for a node without streams, which gets no push/pull to bring them.
//
// With a clock that is far behind, its events, its queries and its leave would be too old for
// everybody else. So its join waits for them, and it asks again whenever it compares tables. The
// answer is as long as the question. Front shard only.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

void ask_for_clocks(ShardState& shard, const Endpoint& peer);
void tell_clocks(ShardState& shard, const Endpoint& to, SyncCookie cookie);
// An answer that has shown our cookie. `dial`: of the join that asked, if one did.
void take_clocks(ShardState& shard, Instant now, const ClockSync& theirs,
                 const DialOptions& dial = {});
// The part of it that a push/pull brings in the same way: where the past of events ends.
void take_event_clock(ShardState& shard, Instant now, LamportTime time, const DialOptions& dial);

}  // namespace starling
