// Ring successors: the members that follow this node on the ring of name hashes, up to and
// including the third starling peer.
//
// Each starling node observes its successors. Every member, Serf or starling, thus gets three
// pseudo-random observers without coordination. Observers at the member's own address do not count,
// because they would fail with it. While the nodes' member tables differ, a member may have two or
// four observers, which is harmless.
//
// The member table's buckets are in hash order, so no ring is maintained: the list is rebuilt from
// the table once a second, and at once when an observer in it fails. A long list is rebuilt less
// often, and in between only new members with their own detection time are added.
//
// Each shard observes the rows that it owns, and publishes the ring positions of its nearest
// starling peers to the other shards.
#pragma once

#include "core/detector/state.h"

namespace starling {

// Timer handler. Rebuilds or extends the successor list. Returns false if it did neither.
bool refresh_successors(DetectorState& detector, Instant now);
// Call when a member joins or changes its tags. A member with a detection time is then added at the
// next refresh, instead of at the next full scan. `joined` is true if the member is new or had
// failed or left. Members that do not fit in Successors::newcomers wait for the scan.
void queue_successor_check(DetectorState& detector, Slot slot, bool joined);

// Call when a successor has died, seems to have exited, or is suspect and does not ack. If it was
// an observer, this node takes over the next members on the ring.
void lose_successor(DetectorState& detector, Instant now, HeartbeatTarget& row);
// Schedules a rebuild, because `count` observers among the successors of any shard were lost.
void replace_lost_observers(DetectorState& detector, Instant now, std::uint32_t count);
// Whether several observers were lost within the last 5 s, so that a new successor may have no
// other observer.
bool replaces_observers(const DetectorState& detector, Instant now);

}  // namespace starling
