// Measures how long a failure or an update takes to reach all nodes of a simulated cluster.
//
// The samples have the format that bench/peers/cluster writes for real clusters, so that
// bench/peers/compare can compare the two. Each repetition uses a new world and seed.
// Single-threaded.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "sim/world.h"

namespace starling::sim {

struct ProbeOptions {
  std::size_t nodes = 64;
  std::uint32_t shards = 1;  // shards per node
  std::size_t repeats = 20;
  std::size_t victims = 1;  // number of nodes that fail at the same time
  std::uint64_t first_seed = 1;
  Profile profile = Profile::lan;
  DetectTime within;  // the detection time of all nodes
  double loss = 0;    // datagram loss, 0 to 1
  bool dark = false;  // power off whole machines, so that peers receive no resets
};

// Returns the cluster for a measurement. It has loopback latency, like the real clusters.
WorldOptions probed_world(const ProbeOptions& options, std::uint64_t seed);
// Starts all nodes, runs until they converge, then runs for a random time to vary the timer phases.
void settle(World& world, Random& random);

// The times at which the other nodes noticed a change to one node, in ascending order.
struct ProbeSample {
  std::string subject;
  std::size_t observers = 0;         // number of nodes expected to notice
  std::vector<double> milliseconds;  // one entry per node that noticed in time
};

// Kills processes and records when each node marks a victim as dead, through its own suspicion or a
// dead message. memberlist reports failures at the same point.
std::vector<ProbeSample> probe_detection(const ProbeOptions& options);
// Changes the metadata of one node and records when each other node has the update.
std::vector<ProbeSample> probe_dissemination(const ProbeOptions& options);

// Formats the samples as
// {"implementation": ..., "nodes": ..., "profile": ..., "detections": [{"victim": ...,
// "survivors": ..., "first_ms": ..., "all_ms": ..., "observers_ms": [...]}]}; -1 means never.
std::string detections_to_json(const ProbeOptions& options,
                               const std::vector<ProbeSample>& samples);
// Like detections_to_json(), but with the list
// "disseminations": [{"origin": ..., "others": ..., "all_ms": ..., "times_ms": [...]}].
std::string disseminations_to_json(const ProbeOptions& options,
                                   const std::vector<ProbeSample>& samples);

}  // namespace starling::sim
