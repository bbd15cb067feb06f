// Suspicions that run out: who is declared dead, and when. protocol/memberlist section 13.
#pragma once

#include "core/node/shard_state.h"
#include "core/swim/quorum_rules.h"

namespace starling {

// The suspicion of this member is about to run out: a jury is called, see rounds/quorum_probe.h. It
// sits in the last moments of a suspicion, so that this ends when memberlist's does.
//
// Those who only heard of the suspicion wait a little for the word of its accusers, or a cluster of
// a thousand would call a thousand quorum_probes for each death.
void suspicion_due(ShardState& shard, Instant now, Slot slot);
// What the jury found. Alive: the suspicion begins anew, and it is the member's turn to refute.
// Gone: it is declared dead. Unclear twice: we hold it for dead, and keep that to ourselves.
void quorum_result(ShardState& shard, Instant now, Slot slot, QuorumResult finding,
                   const QuorumTally& seen);
// The suspicion is to be heard once more, a little later.
void hear_again(ShardState& shard, Instant now, Slot slot);

}  // namespace starling
