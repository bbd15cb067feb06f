// Runs the model's experiment on production engines with a virtual clock.
//
// The cluster forms once and then runs one event after another, becoming idle in between. Traffic
// is measured from the packets, independently of the engines' counters. Owned by one run;
// single-threaded.
#pragma once

#include <optional>
#include <string>

#include "sim/lab/experiment.h"
#include "sim/world/world.h"

namespace starling::sim::lab {

// Returns an error message if engines cannot run the experiment.
std::optional<std::string> validate_for_engines(const Experiment& experiment);

// Returns the approximate peak memory of a cluster in bytes.
std::uint64_t engines_memory(const Experiment& experiment);

class EngineCluster {
 public:
  // Starts all nodes and waits for convergence. The experiment must pass validate_for_engines().
  // The rule `count` is unmodified memberlist, so with that rule all nodes act as Serf peers.
  EngineCluster(const Experiment& experiment, std::uint64_t seed);

  // Sends one event from a random starling peer, or from a Serf peer if there is none. `rule` may
  // be `count` only if the experiment's rule is `count`.
  Outcome run(StopRule rule);

 private:
  NodeId pick_sender();
  // Powers off the experiment's share of dead members, but not `sender`. Returns them.
  std::vector<NodeId> power_off_dead(NodeId sender);
  void send(NodeId sender, std::string_view name, std::string_view payload, StopRule rule);
  void wait_for_agreement();
  void start();
  void make_history();
  Duration gossip_duration_max(StopRule rule) const;

  Experiment experiment_;
  Random random_;
  World world_;
  std::uint32_t sent_ = 0;
};

}  // namespace starling::sim::lab
