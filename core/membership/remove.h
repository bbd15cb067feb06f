// Removes a member once neither the memberlist layer nor the Serf layer knows it.
//
// See protocol/serf section 6. A row of the member table exists while either layer knows the
// member, and until its last event has been reported.
#pragma once

#include "core/membership/state.h"

namespace starling {

// Reports member-reap and removes the member from the Serf layer.
void erase_member(MembershipState& membership, Instant now, Slot slot);
// Removes a dead or left member from memberlist's layer. The caller removes it from the PeerList.
void unlist_member(MembershipState& membership, Instant now, Slot slot);

// Returns the time that a leaving member needs to also leave the memberlist layer.
Duration prune_delay(const ShardState& shard);
// Schedules the removal of a member that is still leaving, after prune_delay().
void prune_later(MembershipState& membership, Instant now, Slot slot);
void prune_due(MembershipState& membership, Instant now, std::uint32_t index);

}  // namespace starling
