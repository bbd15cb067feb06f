// Hands user events to the engine's owner in the order of their Lamport times.
//
// Gossip brings events in any order: a packet carries the newest first, and what one neighbour lost
// another brings later. A sender gives its events consecutive times, so a time that is left out
// shows that an older event is still on its way. The idea: what came is told at the end of the
// turn, oldest first, and what lies behind a gap waits until the gap is filled, for two gossip
// intervals. Nothing waits without a gap, and nothing but the owner waits: every event is passed on
// and answered for at once. An event that comes later still is told when it comes; event_repair.h
// asks for it.
//
// shard 0's, on its thread. Bound: what waits lies in the EventBuffer, which has it told
// before it would be dropped; an event waits for at most two of these times.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

// At the end of a turn: tells what need not wait.
void tell_events(ShardState& shard, Instant now);
// Before an event is taken in that would displace untold ones: tells them all.
void tell_events_before(ShardState& shard, Instant now, LamportTime time, std::size_t bytes);
// A push/pull brings events up to `clock`, perhaps in several parts: they wait for each other.
void expect_events(ShardState& shard, Instant now, LamportTime clock);
// The timer is due.
void event_order_due(ShardState& shard, Instant now);

}  // namespace starling
