// Detects a missed user event and requests it from a peer.
//
// Gossip occasionally fails to deliver an event to a member. In Serf, the next push/pull delivers
// it about 30 seconds later, and a member that is replaced before then never receives it. Senders
// assign consecutive Lamport times to events, so the next event reveals a missed one as a gap. If
// the gap persists for one gossip tick, this node sends a list of its newest events to a random
// member, which announces what the list lacks (event_fetch.h). If that does not help, or if there
// are only Serf peers, the node waits for gossip to finish and then runs an events-only push/pull.
//
// Limitations: missing the last event of a burst, or one of two events with the same time, leaves
// no gap. Starling peers find those events through the checksums in probes; otherwise the periodic
// push/pull delivers them. A gap may also be an unused Lamport time, so it is abandoned after a few
// attempts.
//
// Shard 0 only. protocol/serf sections 3, 7 and 9.
#pragma once

#include "core/node/shard_state.h"
#include "core/serf/lamport.h"

namespace starling {

// Timer handler. Asks a peer for the missing events, or looks for the next gap if none are missing
// or all attempts are used.
void event_repair_due(ShardState& shard, Instant now);
// Requests the missing events from the member `name` at `peer`.
void repair_events_from(ShardState& shard, Instant now, std::string_view name,
                        const Endpoint& peer);

}  // namespace starling
