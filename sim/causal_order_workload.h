// A workload of FIFO and causal events that runs alongside the faults, and its checks.
//
// Like an agent, each starling process has a stamper and a hold-back queue. It publishes at random
// times. The workload checks that:
//  - the events of a chain are delivered in order and at most once;
//  - no event is delivered before its causal predecessors;
//  - an event sent while both processes run is delivered, or a gap is reported.
//
// total_order_workload.h covers total order. Owned by a campaign; single-threaded. The world must
// not run after the workload is destroyed.
#pragma once

#include <memory>
#include <vector>

#include "sim/world.h"

namespace starling::sim {

class CausalOrderWorkload {
 public:
  CausalOrderWorkload(World& world, Random random);
  ~CausalOrderWorkload();
  CausalOrderWorkload(const CausalOrderWorkload&) = delete;
  CausalOrderWorkload& operator=(const CausalOrderWorkload&) = delete;

  // Schedules a few dozen events at random times within the next `length`.
  void schedule_for(Duration length);
  // Runs the world until no event can still be held back, then reports a missing event.
  void expect_all();

 private:
  struct Sent;
  class Delegate;
  // Returns the delegate of the node's current process, or nullptr for a Serf peer or a stopped
  // node.
  Delegate* delegate_of(NodeId node);
  void publish(NodeId node);
  void on_event(NodeId node, const events::User& event);
  void tick();

  World& world_;
  Random random_;
  std::vector<std::unique_ptr<Delegate>> delegates_;
  std::vector<Sent> sent_;
};

}  // namespace starling::sim
