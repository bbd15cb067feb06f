// Queues urgent updates: deaths, and the refutations and rejoins that reverse a death.
//
// rounds/urgent.h forwards them immediately instead of at the next gossip tick. An urgent update
// has the same transmit limit as any other update; it is only sent sooner.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

// Returns a member's detection time: the value in its tag, or else the detect_others option.
DetectTime detect_time(const ShardState& shard, Slot slot);

// Marks the queued update about `subject` as urgent, at most three times per second and subject.
void make_urgent(ShardState& shard, Instant now, Subject subject);

// Call when a member joins or changes its tags. A member with a detection time is then added to the
// ring successors at their next refresh, instead of at the next full scan. `joined` is true if the
// member is new or had failed or left. Members that do not fit in SuccessorState::newcomers wait
// for the scan.
void queue_successor_check(ShardState& shard, Slot slot, bool joined);

// Call when a dead member rejoins. If this shard observes the member, it sends a heartbeat in this
// poll instead of at the slower interval for dead members.
void resume_heartbeats(ShardState& shard, Instant now, Slot slot);

}  // namespace starling
