// Executes a fault plan on a world.
//
// Faults may overlap: probabilities combine, partitions and one-way blocks stack, and a node that
// is already down does not crash again. Owned by a campaign; single-threaded.
#pragma once

#include <vector>

#include "sim/workloads/faults.h"
#include "sim/workloads/key_rotation.h"
#include "sim/workloads/query_workload.h"
#include "sim/world/world.h"

namespace starling::sim {

// A user event sent during fault injection, and the processes that must receive it.
struct SentEvent {
  std::string name;
  NodeId sender{};
  std::vector<std::uint32_t> generations;  // process generation by node; 0 if the node was down
};

// Returns the query that a fault of kind `query` sends.
QuerySpec query_of(const Fault& fault, std::uint32_t number);

// Picks a stop rule uniformly at random, with default or random parameters.
StopRule pick_stop_rule(Random random);

class Chaos {
 public:
  // Times in `plan` are relative to now. The world must not run after the destruction.
  Chaos(World& world, QueryWorkload& queries, FaultPlan plan);

  // Ends all faults: repairs the network and starts or resumes every node. The cluster must then
  // converge within a bound.
  void end_faults();

  bool rotates_keys() const { return rotation_.rotating(); }
  const std::vector<SentEvent>& sent_events() const { return sent_; }

 private:
  void begin(std::uint32_t number);
  void end(std::uint32_t number);
  void set_conditions();
  double combined(FaultKind kind) const;

  World& world_;
  QueryWorkload& queries_;
  KeyRotation rotation_{world_};
  FaultPlan plan_;
  std::vector<bool> active_;
  bool over_ = false;
  std::vector<SentEvent> sent_;
};

}  // namespace starling::sim
