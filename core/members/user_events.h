// User events: taken in once, passed on, and missed.
//
// protocol/serf section 9. Senders stamp events with consecutive Lamport times, so a time that is
// left out gives a missed event away with the next one. The gap is given as long as gossip takes;
// if it is still there, exchange/event_repair.h asks for it. The owner is told at the end of the
// turn (lamport_order.h). shard 0's.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

// True: news that should be passed on (push/pull does not).
bool apply_user_event(ShardState& shard, Instant now, const UserEvent& event, EventSource source);

// Whether there are members of our kind: gossip among them is over within a tick, so what is
// missing then can be asked for while the owner waits for it.
bool gossips_by_ids(const ShardState& shard);
// How long gossip may take to bring what is on its way: every member sends an update for so many
// ticks, and nearly all have it long before the first one stops.
Duration gossip_time(const ShardState& shard);
// Looks at the times that have passed since the last gap was looked at; arms the timer of repairs
// if one is missing.
void look_for_gaps(ShardState& shard, Instant now);

}  // namespace starling
