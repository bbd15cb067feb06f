// Ring successors: the members that follow this node on the ring of name hashes, up to and
// including the third starling peer.
//
// Each starling node observes its successors. Every member, Serf or starling, thus gets three
// pseudo-random observers without coordination. Observers at the member's own address do not count,
// because they would fail with it. While the nodes' member tables differ, a member may have two or
// four observers, which is harmless.
//
// The member table's buckets are in hash order, so no ring is maintained: the list is rebuilt from
// the table once a second. A long list is rebuilt less often, and in between only new members with
// their own detection time are added.
//
// Each shard observes the rows that it owns, and publishes the ring positions of its nearest
// starling peers to the other shards.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

// Timer handler. Rebuilds or extends the successor list. Returns false if it did neither.
bool refresh_successors(ShardState& shard, Instant now);

}  // namespace starling
