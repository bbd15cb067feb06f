// Fallen hosts: when somebody has failed, those who live at the same address may have failed, too.
//
// A gateway hosts thousands of members, and watchers ping only those that have a detection time. So
// when one of them is found gone the table is searched for others at its address. If there are any,
// a jury asks whether anybody answers there, by pings without a name. Nobody fails sooner than he
// wants to be missed: the silence must have lasted for half of his own time, and for a second where
// he has none. So the jury is about the one who is missed soonest, then about the next. The search
// takes the rows in portions, a million in some hundred turns. Of more places than there is room
// for, and of those on trial, SWIM finds out as ever. Each shard does this for its own members.
#pragma once

#include "core/node/shard_state.h"
#include "core/swim/quorum_rules.h"

namespace starling {

void look_for_others_at(ShardState& shard, Instant now, const shard_messages::HostSuspected& fell);
// The timer: the next portion of the table.
void host_failure_due(ShardState& shard, Instant now);
void place_judged(ShardState& shard, Instant now, Slot witness, QuorumResult finding);
// A member that we have declared dead is back. Nobody tells those that fell with it, so we exchange
// tables with its host: then they refute.
void bring_back_others_at(ShardState& shard, Instant now, Slot returned);

}  // namespace starling
