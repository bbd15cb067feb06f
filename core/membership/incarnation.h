// The first incarnation of a hosted member, and the limit on received incarnations.
//
// Both rise by one per second. Members start in the lower half of the 32-bit range, and the limit
// is in the upper half, so no wrong clock makes an honest incarnation exceed it. No message moves
// the limit: after a forged update at the limit, the refutation is acceptable one second later,
// plus the clock skew. Call on the shard's thread.
#pragma once

#include "core/state/shard_state.h"

namespace starling {

// Returns the incarnation that a member which starts at `now` must exceed.
Incarnation incarnation_floor(const ShardState& shard, Instant now);

// Returns whether an update about member `name` is within the limit. Counts and reports it if not.
bool admit_incarnation(ShardState& shard, Instant now, std::string_view name, Incarnation claimed);

}  // namespace starling
