// The local health score of a hosted member, which memberlist calls awareness (Lifeguard: Dadgar,
// Phillips, Currey 2018).
//
// See protocol/memberlist section 12. Probes and refutations on any shard change the score, and the
// member's home shard stores it.
#pragma once

#include "core/state/shard_state.h"

namespace starling {

// Changes a health score and reports the change. Other shards forward the call to the home shard.
void change_health(ShardState& shard, Instant now, Hosted& member, int delta);

}  // namespace starling
