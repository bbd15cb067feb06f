// Builds a converged, fault-free cluster as the starting point of a measurement. Single-threaded.
#pragma once

#include <cstdint>

#include "sim/world/world.h"

namespace starling::sim {

struct ProbeOptions {
  std::size_t nodes = 64;
  std::uint32_t shards = 1;  // shards per node
  Profile profile = Profile::lan;
  DetectTime within;  // the detection time of all nodes
};

// Returns the cluster for a measurement. It has loopback latency.
WorldOptions probed_world(const ProbeOptions& options, std::uint64_t seed);
// Starts all nodes, runs until they converge, then runs for a random time to vary the timer phases.
void settle(World& world, Random& random);

}  // namespace starling::sim
