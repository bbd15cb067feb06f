// A graceful leave, and the commands that wait for a broadcast to go out.
//
// protocol/serf section 8: first Serf's leave intent, then memberlist's dead message about
// ourselves (with the intent once more), then a pause so that both can spread. Each broadcast is
// waited for at most the broadcast time-out; a time-out does not stop the leave.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

// One hosted member leaves; `token` is answered when it has left.
void begin_leave(ShardState& shard, Instant now, Hosted& member, std::uint64_t request_id);
// All of them leave; `token` is answered when the last has left.
void leave_all(ShardState& shard, Instant now, std::uint64_t request_id);
// Those that this shard is home to begin to leave, a portion in a turn; shard 0 sees to it
// that the others do the same.
void leave_more(ShardState& shard, Instant now);
// The timer of a leaving member: the next stage, or, after the pause behind the broadcasts, the
// end.
void leave_due(ShardState& shard, Instant now, Hosted& member);

// Answers the leave of all members if this was the last of them.
void member_has_left(ShardState& shard, Instant now);
// Arms the time-out of a waiter that was just added.
void arm_wait(ShardState& shard, Instant now, Ticket ticket);
// A waiter's broadcast went out (`finished`) or its time is over.
void end_wait(ShardState& shard, Instant now, const Waiters::Waiter& waiter, bool finished);
void wait_due(ShardState& shard, Instant now, std::uint32_t place);

// Answers the waiters of broadcasts that were sent out, replaced or dropped.
void finish_broadcasts(ShardState& shard, Instant now);

}  // namespace starling
