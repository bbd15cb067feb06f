// Reaping: removes dead and left nodes from memberlist's node list, and expires Serf's members and
// intents. See protocol/memberlist section 9 and protocol/serf sections 6 and 8.
//
// A row of the member table stays allocated while either layer knows the member.
#pragma once

#include "core/membership/state.h"

namespace starling {

// Runs Serf's reaper and rearms the timer.
void reap_tick(MembershipState& membership, Instant now);

}  // namespace starling
