// A model of one user event spreading among up to ten million members. Like an engine, it applies
// the stop rule with next_step().
//
// Each engine has a full member table, which limits simulations to about a thousand engines. A stop
// rule needs only a member's GossipProgress. The model stores that, and the messages in flight that
// can still have an effect: under 100 bytes per member. Ten million members fit into a gigabyte,
// and a run with a million takes seconds.
//
// The model reproduces these parts of the engine: the tree with its acks and retries, event rounds
// among starling peers, memberlist's queue for `count` and toward Serf peers, repeated requests,
// and the repair that follows different checksums. It omits other updates, push/pull, zones and
// full packets. The outcome is a pure function of experiment and seed, so any thread may call
// simulate().
#pragma once

#include "sim/lab/experiment.h"

namespace starling::sim::lab {

inline constexpr std::uint32_t model_members_max = 10'000'000;

Outcome simulate(const Experiment& experiment, std::uint64_t seed);

// Returns the approximate peak memory of a run in bytes.
std::uint64_t memory_needed(const Experiment& experiment);

}  // namespace starling::sim::lab
