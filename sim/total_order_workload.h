// Total order beside everything else that happens in a run.
//
// Each process of a starling follows one topic and publishes in it now and then, by notes and user
// events, as an agent does (agent/cluster/total_order.cc). One node is the sequencer, with a
// journal that outlives its processes. Where nodes have snapshots, a member goes on after a restart
// where it was. The rules are those of order_checker.h, and that in the calm an event is marked.
// Owned by a campaign, and gone before its world runs again; one thread.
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

  // There has to be a starling.
  NodeId sequencer() const { return starlings_.at(0); }
  // A dozen events or so, from now on for so long.
  void talk_for(Duration length);
  // Runs the world until all have what they are owed, has one more event marked, and judges. Once.
  void expect_all();

 private:
  struct Memory;
  class Member;
  // Of the process that runs there now; none where that plays Serf, or none runs.
  Member* member_of(NodeId node);
  void publish(NodeId node, Duration timeout);
  // What the checker says, if the events that nobody has answered stay so.
  std::vector<std::string> broken() const;
  bool wait_for_all();

  World& world_;
  Random random_;
  std::vector<NodeId> starlings_;  // the first is the sequencer
  MemoryJournal journal_;
  OrderChecker checker_;
  std::vector<OrderedCall> calls_;
  std::size_t holes_of_the_gone_ = 0;              // of followers that began anew
  std::vector<std::unique_ptr<Memory>> memories_;  // by node
  std::vector<std::unique_ptr<Member>> members_;   // by node; empty after the end
};

}  // namespace starling::sim
