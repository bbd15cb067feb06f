// Suspicion timeout: decides whether a suspected member is declared dead. This ends the suspicion
// mechanism of SWIM (Das, Gupta, Motivala 2002); see protocol/memberlist section 13.
#pragma once

#include "core/node/shard_state.h"
#include "core/swim/quorum_rules.h"

namespace starling {

// Timer handler. Starts a quorum probe (rounds/quorum_probe.h) shortly before the suspicion
// expires, so that the decision is made at the same time as in memberlist.
//
// A node that is not among the accusers first waits briefly for their dead message. Otherwise a
// cluster of 1,000 nodes would run 1,000 quorum probes for each death.
void suspicion_due(ShardState& shard, Instant now, Slot slot);
// Acts on the result of the quorum probe:
// - alive: restarts the suspicion, which the member must still refute;
// - gone: declares the member dead;
// - inconclusive: retries once, then marks the member dead locally without a broadcast.
void quorum_result(ShardState& shard, Instant now, Slot slot, QuorumResult result,
                   const QuorumTally& tally);
// Runs suspicion_due again after the duration of one quorum probe.
void postpone_suspicion(ShardState& shard, Instant now, Slot slot);

}  // namespace starling
