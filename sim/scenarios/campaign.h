// Runs one seed from start to finish and returns the result.
//
// The seed selects a cluster and a fault plan. The run boots the cluster, injects the faults, and
// expects convergence within a bound. A fault-free phase then checks that user events reach every
// node once, a graceful leave is reported as a leave, and a crash is detected. The checkers run
// throughout. Used by tests and by starling_sim; single-threaded.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "sim/workloads/chaos.h"
#include "sim/workloads/faults.h"
#include "sim/world/world.h"

namespace starling::sim {

struct RunOptions {
  FaultMask without;                    // disabled kinds of fault
  std::optional<std::size_t> nodes;     // overrides the count that the seed selects
  std::optional<std::uint32_t> shards;  // per node; default: 1, or 1 to 8 with `broadcast`
  bool everything = false;              // enables all features and kinds of fault
  bool large = false;                   // selects 17 to 64 nodes in every seed, not only in a few
  // Runs the broadcast workload in every seed, not only in some. One seed in five has no faults.
  bool broadcast = false;
  bool order = false;  // runs the ordering workload in every seed
  // Injects faults for 2 to 10 s, and omits the fault-free phase.
  bool short_run = false;
};

struct RunResult {
  std::uint64_t seed = 0;
  std::uint64_t hash = 0;
  std::size_t violations = 0;
  std::vector<Violation> kept;
  Report report;
  std::string cluster;  // "9 nodes, lan, encrypted"
  std::vector<std::string> faults;
  Instant began{};
  Duration lasted{};           // virtual time
  Duration converged_after{};  // measured from the end of the faults
  Duration convergence_bound{};

  bool ok() const { return violations == 0; }
};

// Completes `result` with the seed, the violations, the counts and the trace of `world`.
RunResult result_of(World& world, RunResult result);

// Returns the cluster configuration that the seed selects.
WorldOptions sample_world(std::uint64_t seed, const RunOptions& options);

RunResult run_seed(std::uint64_t seed, const RunOptions& options = {}, TraceSink sink = {});

}  // namespace starling::sim
