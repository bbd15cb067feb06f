// Ordered events beside everything else that happens in a run, and the rules for them.
//
// Each process of a starling has an outbox and an inbox, as an agent has, and publishes now and
// then, in the order of its sender or in causal order. Nobody may be told two events of a chain
// swapped or twice, nor an answer before its question; and what is sent while both ends run comes,
// unless a gap is announced. Total order is in total_order_workload.h. Owned by a
// campaign, and gone before its world runs again; one thread.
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

  // Some dozens of events, from now on for so long.
  void talk_for(Duration length);
  // Runs the world until nothing can be held back any more, and looks for what has not come.
  void expect_all();

 private:
  struct Sent;
  class Delegate;
  // Of the process that runs there now; none where that plays Serf, or none runs.
  Delegate* owner_of(NodeId node);
  void publish(NodeId node);
  void on_event(NodeId node, const events::User& event);
  void turn();

  World& world_;
  Random random_;
  std::vector<std::unique_ptr<Delegate>> owners_;
  std::vector<Sent> sent_;
};

}  // namespace starling::sim
