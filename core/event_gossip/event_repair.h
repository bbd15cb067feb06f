// Detects a missed user event and requests it from a peer.
//
// Gossip occasionally fails to deliver an event to a member. In Serf, the next push/pull delivers
// it about 30 seconds later, and a member that is replaced before then never receives it. Senders
// assign consecutive Lamport times to events, so the next event reveals a missed one as a gap. If
// the gap persists for one gossip tick, this node compares its events with a random member
// (event_comparison.h). If that does not help, or if there are only Serf peers, the node waits for
// gossip to finish and then runs an events-only push/pull.
//
// Limitations: missing the last event of a burst, or one of two events with the same time, leaves
// no gap. Starling peers find those events through the checksums in probes; otherwise the periodic
// push/pull delivers them. A gap may also be an unused Lamport time, so it is abandoned after a few
// attempts.
//
// Shard 0 only. protocol/serf sections 3, 7 and 9.
#pragma once

#include "core/event_gossip/state.h"
#include "core/serf/lamport.h"

namespace starling {

// Timer handler. Returns true if a peer must be asked for the missing events. Looks for the next
// gap if none are missing or all attempts are used.
bool event_repair_due(EventGossipState& event_gossip, Instant now);

}  // namespace starling
