// A fixture with three members that run order::Ordering. Node 0 is the sequencer.
#pragma once

#include <gtest/gtest.h>

#include "sim/workloads/memory_journal.h"
#include "sim/workloads/ordering_host.h"

namespace starling::sim {

class HostedOrderings : public testing::Test {
 protected:
  struct IgnoredOutcomes final : order::OutcomeListener {
    void on_outcome(std::uint64_t, const order::Outcome&) override {}
  };

  HostedOrderings() {
    for (const NodeId node : world_.all_nodes()) world_.start(node);
    handle_.emplace(journal_, NodeId{0});
    for (const NodeId node : world_.all_nodes()) {
      hosts_.emplace_back(world_, node,
                          order::OrderOptions{.journal = node == NodeId{0} ? &*handle_ : nullptr});
    }
    world_.add_listener([this](Instant, NodeId node, const Event& event) {
      hosts_[index_of(node)].on_event(event);
    });
    run(std::chrono::seconds(10));
  }
  void run(Duration time) { world_.run_until(world_.now() + time); }
  void publish(OrderingHost& host, const order::Publication& publication) {
    ASSERT_TRUE(
        host.ordering().publish(host.now(), publication, std::make_shared<IgnoredOutcomes>(), 0));
  }

  World world_{{.nodes = 3}};
  MemoryJournal journal_{world_, Random(1), {}};
  std::optional<MemoryJournal::Handle> handle_;
  std::deque<OrderingHost> hosts_;
};

}  // namespace starling::sim
