// The operator campaign: clients use a small site of shipped nodes while an operator restarts,
// reinstalls, adds and removes them under faults. It judges only what clients see, by the
// guarantees of docs/guarantees.md. Used by tests and by starling_sim; single-threaded.
#pragma once

#include "sim/scenarios/campaign.h"
#include "sim/scenarios/operators/features.h"

namespace starling::sim {

// Runs one seed, until its first violation. RunResult::faults has the operator's steps.
RunResult run_operators(std::uint64_t seed, Features features, TraceSink sink = {});

// Removes one feature after another, as long as the seed still violates `rule` first.
Features reduce_features(std::uint64_t seed, Features features, Rule rule);

}  // namespace starling::sim
