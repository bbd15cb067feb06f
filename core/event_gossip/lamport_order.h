// Delivers user events to the application in the order of their Lamport times (Lamport 1978).
//
// Gossip reorders events: a packet carries the newest first, and a lost event arrives later from
// another peer. Senders use consecutive times, so a missing time indicates an older event in
// flight. Received events are delivered at the end of the poll, oldest first. Events after a gap
// are held back until the gap is filled or two gossip intervals have passed. Only delivery is
// delayed: every event is gossiped and served to peers immediately. An event that misses the
// timeout is delivered on arrival; event_repair.h requests it.
//
// Runs on shard 0. Held-back events are stored in the EventBuffer and are delivered before it would
// evict them. An event is held back for at most two timeouts.
#pragma once

#include "core/event_gossip/state.h"

namespace starling {

// Delivers all held-back events if accepting an event with this time and size would evict one.
void deliver_before_eviction(EventGossipState& event_gossip, Instant now, LamportTime time,
                             std::size_t bytes);
// Call when a push/pull brings events with times up to `clock`. They may arrive in several parts,
// so this starts the gap timeout, which holds back the newer events until the older ones have
// arrived.
void expect_events(EventGossipState& event_gossip, Instant now, LamportTime clock);
// Timer handler: skips the gaps that have timed out.
void event_order_due(EventGossipState& event_gossip, Instant now);

}  // namespace starling
