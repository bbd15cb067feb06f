// Updates Serf's member status in response to memberlist notifications and to intents.
//
// See protocol/serf section 6. The state machine is in core/serf/status_rules.h. This file turns
// its outcomes into events, broadcasts and row changes.
#pragma once

#include "core/membership/state.h"
#include "wire/serf_messages.h"

namespace starling {

// Notifications from the memberlist layer.
void serf_joined(MembershipState& membership, Instant now, Slot slot);
void serf_updated(MembershipState& membership, Instant now, Slot slot);
void serf_gone(MembershipState& membership, Instant now, Slot slot);

// Like announce_joins(), but only for the members whose home is this shard.
void announce_own_joins(MembershipState& membership, Instant now);

}  // namespace starling
