// Graceful leave, and the commands that wait for a broadcast to be sent.
//
// A leave has three stages (protocol/serf section 8): Serf's leave intent; memberlist's dead
// message about the member itself, with a second intent; and a delay for both to spread. Each
// broadcast is awaited for at most the broadcast timeout. A timeout does not abort the leave.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

// Starts the leave of one hosted member. Completes `request_id` when the member has left.
void begin_leave(ShardState& shard, Instant now, Hosted& member, std::uint64_t request_id);
// Starts the leave of all hosted members. Completes `request_id` when the last one has left.
void leave_all(ShardState& shard, Instant now, std::uint64_t request_id);
// Starts the leave of the next batch of hosted members that this shard owns. Shard 0 also asks the
// other shards to start theirs.
void leave_more(ShardState& shard, Instant now);
// Timer handler of a leaving member: starts the next stage, or finishes the leave after the
// propagation delay.
void leave_due(ShardState& shard, Instant now, Hosted& member);

// Completes a pending leave_all() if all hosted members have left.
void member_has_left(ShardState& shard, Instant now);
// Arms the timeout of a newly added waiter.
void arm_wait(ShardState& shard, Instant now, Ticket ticket);
// Ends a wait because its broadcast was sent (`finished`) or timed out.
void end_wait(ShardState& shard, Instant now, const Waiters::Waiter& waiter, bool finished);
// Timer handler of a waiter: its broadcast has timed out.
void wait_due(ShardState& shard, Instant now, std::uint32_t index);

// Ends the waits for broadcasts that were sent, replaced or dropped.
void finish_broadcasts(ShardState& shard, Instant now);

}  // namespace starling
