// Handles dead messages: failures, graceful leaves, and false reports about hosted members.
//
// See protocol/memberlist section 10.4. If the sender is also the subject, the member has left.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

// `ticket` identifies the waiter for the broadcast of a hosted member's leave, or is 0.
void apply_dead(ShardState& shard, Instant now, const Dead& dead, Ticket ticket);
// Marks a member as dead on this node only, without a broadcast. Such an "unconfirmed death" is
// used when no majority has confirmed the failure.
void apply_unconfirmed_death(ShardState& shard, Instant now, const Dead& dead);

}  // namespace starling
