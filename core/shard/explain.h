// Why a member is what it is: what the engine itself knows of one name. See api/explanation.h.
//
// Answered by the shard that owns the name. O(1), nothing is kept.
#pragma once

#include "core/api/commands.h"
#include "core/api/explanation.h"
#include "core/node/shard_state.h"

namespace starling {

void answer_explain(ShardState& shard, Instant now, std::uint64_t request_id,
                    const commands::Explain& command);

}  // namespace starling
