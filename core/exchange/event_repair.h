// Notices that a user event was missed, and asks somebody for it.
//
// Gossip loses an event at some member now and then, and in Serf the next push/pull brings it, half
// a minute later; a member that is replaced meanwhile never gets it. The idea: senders stamp events
// with consecutive Lamport times, so a time that is left out gives a missed event away with the
// next one. If the gap is still there after a tick of gossip, a member drawn at random gets a list
// of our newest events, and tells what it lacks (event_fetch.h). Where that does not help, or only
// members that run Serf are about, the gap is given as long as gossip takes, and then the events
// come over a stream, as in a push/pull but without the members.
//
// Not everything shows: the last event of a burst leaves no gap, nor does one of two with the same
// time. Members of our kind find those by their probes, others wait for the push/pull as ever. Not
// every gap is an event, either: after some tries it is taken for a time that nobody used.
//
// shard 0's, on its thread. protocol/serf sections 3, 7 and 9.
#pragma once

#include "core/node/shard_state.h"
#include "core/serf/lamport.h"

namespace starling {

// The timer is due.
void event_repair_due(ShardState& shard, Instant now);
// Asks this member.
void repair_events_from(ShardState& shard, Instant now, std::string_view name,
                        const Endpoint& peer);

}  // namespace starling
