// Updates Serf's member status in response to memberlist notifications and to intents.
//
// See protocol/serf section 6. The state machine is in core/serf/status_rules.h. This file turns
// its outcomes into events, broadcasts and row changes.
#pragma once

#include "core/node/shard_state.h"
#include "wire/serf_messages.h"

namespace starling {

// Notifications from the memberlist layer.
void serf_joined(ShardState& shard, Instant now, Slot slot);
void serf_updated(ShardState& shard, Instant now, Slot slot);
void serf_gone(ShardState& shard, Instant now, Slot slot);

// Both return true if the intent is new and should be rebroadcast. Push/pull ignores the result.
bool apply_leave_intent(ShardState& shard, Instant now, const LeaveIntent& intent);
bool apply_join_intent(ShardState& shard, Instant now, const JoinIntent& intent);
// Creates a join intent for a hosted member, applies it locally and queues it for gossip.
void announce_join(ShardState& shard, Instant now, Hosted& member);
// Announces a join for every hosted member. If there are more than 256, announces only
// HostedMembers::representative(), because the alive messages of the others are sufficient.
void announce_joins(ShardState& shard, Instant now);
// Like announce_joins(), but only for the members whose home is this shard.
void announce_own_joins(ShardState& shard, Instant now);

}  // namespace starling
