// A workload of total-order events that runs alongside the faults, and its checks.
//
// Each starling process subscribes to one topic and publishes to it at random times, using direct
// messages and user events as in agent/cluster/total_order.cc. One node is the sequencer, whose
// journal survives restarts. With snapshots enabled, a member resumes at its saved position.
//
// The workload checks the rules of order_checker.h, and that an event is sequenced after the faults
// end. Owned by a campaign; single-threaded. The world must not run after the workload is
// destroyed.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "sim/memory_journal.h"
#include "sim/order_checker.h"
#include "sim/world.h"

namespace starling::sim {

class TotalOrderWorkload {
 public:
  TotalOrderWorkload(World& world, Random random);
  ~TotalOrderWorkload();
  TotalOrderWorkload(const TotalOrderWorkload&) = delete;
  TotalOrderWorkload& operator=(const TotalOrderWorkload&) = delete;

  // Requires at least one node that is not a Serf peer.
  NodeId sequencer() const { return starlings_.at(0); }
  // Schedules about a dozen events at random times within the next `length`.
  void schedule_for(Duration length);
  // Runs the world until all required events are delivered, publishes one more, and checks the
  // result. Call only once.
  void expect_all();

 private:
  struct SavedState;
  class Member;
  // Returns the member of the node's current process, or nullptr for a Serf peer or a stopped node.
  Member* member_of(NodeId node);
  void publish(NodeId node, Duration timeout);
  // Returns the checker's violations, assuming that pending submissions are never acknowledged.
  std::vector<std::string> broken() const;
  bool wait_for_all();

  World& world_;
  Random random_;
  std::vector<NodeId> starlings_;  // the first is the sequencer
  MemoryJournal journal_;
  OrderChecker checker_;
  std::vector<OrderedCall> calls_;
  std::size_t discarded_holes_ = 0;  // gaps of subscribers that were discarded at a restart
  std::vector<std::unique_ptr<SavedState>> saved_states_;  // by node
  std::vector<std::unique_ptr<Member>> members_;           // by node; empty after expect_all()
};

}  // namespace starling::sim
