// Ring successors: the members that follow this node on the ring of name hashes, up to and
// including the third starling peer.
//
// Each starling node observes its successors. Every member, Serf or starling, thus gets three
// pseudo-random observers without coordination. Observers at the member's own address do not count,
// because they would fail with it. While the nodes' member tables differ, a member may have two or
// four observers, which is harmless.
//
// The member table's buckets are in hash order. The list is rebuilt from them once a second, and at
// once when an observer in it fails. If the members outnumber the rows of the heartbeat table, the
// successors get those rows in order of priority (ring_index.h), so that hosted members cannot
// displace nodes. Hosted members without a detection time come last: they need no heartbeats, and
// only show which addresses are gateways. The work of a rebuild is proportional to the capacity of
// the heartbeat table. It runs in slices (state/walks.h), between which the table stays usable.
//
// Each shard observes the rows that it owns, and publishes the ring positions of its nearest
// starling peers to the other shards.
#pragma once

#include "core/detector/state.h"

namespace starling {

// Timer handlers. They begin and continue a rebuild of the successor list, which ends with the
// choice of the liveness connections.
void refresh_successors(DetectorState& detector, Instant now);
void continue_successor_rebuild(DetectorState& detector, Instant now);
// Call when a member joins, changes its tags or abilities, or is no longer hosted by this node.
void queue_successor_check(DetectorState& detector, Slot slot);

// Call when a successor has died, seems to have exited, or is suspect and does not ack. If it was
// an observer, this node takes over the next members on the ring.
void lose_successor(DetectorState& detector, Instant now, HeartbeatTarget& row);
// Schedules a rebuild, because `count` observers among the successors of any shard were lost.
void replace_lost_observers(DetectorState& detector, Instant now, std::uint32_t count);
// Whether several observers were lost within the last 5 s, so that a new successor may have no
// other observer.
bool replaces_observers(const DetectorState& detector, Instant now);

// Call when a member has joined or returned. If this node may have to observe it, the rebuild does
// not wait for its interval, because a process that crashes often does so soon after its start.
void observe_at_once(DetectorState& detector, Instant now, Slot slot);

}  // namespace starling
