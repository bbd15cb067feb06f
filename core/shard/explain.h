// Implements commands::Explain: reports the engine's state for one name. See api/explanation.h.
//
// Runs on the shard that owns the name. Takes O(1) time and keeps no state.
#pragma once

#include "core/api/commands.h"
#include "core/api/explanation.h"
#include "core/detector/detector.h"
#include "core/state/shard_state.h"

namespace starling {

void report_explanation(ShardState& shard, const Detector& detector, Instant now,
                        std::uint64_t request_id, const commands::Explain& command);

}  // namespace starling
