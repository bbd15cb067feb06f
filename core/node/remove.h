// Forgetting one member: what both layers do when the last who knows it lets it go.
//
// protocol/serf section 6. A row of the member table lives while either layer knows the member, and
// until its last report is out.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

// Reports member-reap and forgets the member.
void erase_member(ShardState& shard, Instant now, Slot slot);
// Frees a row that nobody knows any more, once its last report is out.
void release_row(ShardState& shard, Slot slot);

// A member that leaves has left memberlist, too, when this has passed.
Duration prune_delay(const ShardState& shard);
// A member that still leaves is to be forgotten a little later.
void prune_later(ShardState& shard, Instant now, Slot slot);
void prune_due(ShardState& shard, Instant now, std::uint32_t place);

}  // namespace starling
