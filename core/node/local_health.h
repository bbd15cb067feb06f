// How well a hosted member thinks its engine does: memberlist's awareness, as its home keeps it.
//
// protocol/memberlist section 12. Probes and refutations change it, on any shard.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

// Changes a health score and reports it; away from the member's home by mail.
void change_health(ShardState& shard, Instant now, Hosted& member, int delta);

}  // namespace starling
