// Coming back: whoever was called dead twice in a minute looks whether it is there.
//
// A member that most messages do not reach hears now and then that it has failed, and says no; a
// moment later it fails again. Each time the whole cluster changes its mind. So the second time we
// refute as well, and call a jury on ourselves: sixteen random members are asked to ping us. If
// less than a quarter of the questions lead to an answer, the next accusation is left standing, and
// we ask again after 1, 2, 4, 4 ... seconds, until others reach us or that minute is over. Members
// without a detection time, or with one on trial, refute at once, as memberlist does.
//
// An accusation that comes while that jury sits waits for its finding. One that a push/pull brings
// is left standing while no datagram reaches us (members/suspect.cc).
#pragma once

#include "core/node/shard_state.h"
#include "core/swim/quorum_rules.h"

namespace starling {

// The timer: the next jury.
void flap_damping_due(ShardState& shard, Instant now);
void flap_damping_on_result(ShardState& shard, Instant now, const QuorumTally& seen);
// We were too late to hear its answers: another is called at once. For who waits it counts as in
// vain, so that the wait ends.
void flap_damping_on_no_result(ShardState& shard, Instant now);

}  // namespace starling
