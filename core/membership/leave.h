// Graceful leave, and the commands that wait for a broadcast to be sent.
//
// A leave has three stages (protocol/serf section 8): Serf's leave intent; memberlist's dead
// message about the member itself, with a second intent; and a delay for both to spread. Each
// broadcast is awaited for at most the broadcast timeout. A timeout does not abort the leave.
#pragma once

#include "core/membership/state.h"

namespace starling {

// Starts the leave of one hosted member. Completes `request_id` when the member has left.
void begin_leave(MembershipState& membership, Instant now, Hosted& member,
                 std::uint64_t request_id);
// Starts the leave of the next batch of hosted members that this shard owns. Shard 0 also asks the
// other shards to start theirs.
void leave_more(MembershipState& membership, Instant now);
// Timer handler of a leaving member: starts the next stage, or finishes the leave after the
// propagation delay.
void leave_due(MembershipState& membership, Instant now, Hosted& member);

// Completes a pending leave_all() if all hosted members have left.
void member_has_left(MembershipState& membership, Instant now);
// Arms the timeout of a newly added waiter.
void arm_wait(MembershipState& membership, Instant now, Ticket ticket);
// Ends a wait because its broadcast was sent (`finished`) or timed out.
void end_wait(MembershipState& membership, Instant now, const Waiters::Waiter& waiter,
              bool finished);
// Timer handler of a waiter: its broadcast has timed out.
void wait_due(MembershipState& membership, Instant now, std::uint32_t index);

}  // namespace starling
