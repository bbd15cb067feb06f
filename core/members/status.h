// Serf's status of members: what their coming and going, and intents about them, make of it.
//
// protocol/serf section 6. The state machine is core/serf/status_rules.h; here its outcomes become
// reports, broadcasts and rows.
#pragma once

#include "core/node/shard_state.h"
#include "wire/serf_messages.h"

namespace starling {

// memberlist's news.
void serf_joined(ShardState& shard, Instant now, Slot slot);
void serf_updated(ShardState& shard, Instant now, Slot slot);
void serf_gone(ShardState& shard, Instant now, Slot slot);

// True: news that should be broadcast on (push/pull does not).
bool apply_leave_intent(ShardState& shard, Instant now, const LeaveIntent& intent);
bool apply_join_intent(ShardState& shard, Instant now, const JoinIntent& intent);
// Stamps, applies and queues a join intent about a hosted member.
void announce_join(ShardState& shard, Instant now, Hosted& member);
// The same for every hosted member, if there are few; for the speaker alone if they are many: of
// the others their alive messages tell enough.
void announce_joins(ShardState& shard, Instant now);
// ... of those whose home is this shard.
void announce_own_joins(ShardState& shard, Instant now);

}  // namespace starling
