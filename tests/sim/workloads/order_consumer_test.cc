#include "sim/workloads/order_consumer.h"

#include <gtest/gtest.h>

#include "sim/workloads/memory_journal.h"

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

// Three nodes with ordered events. Node 0 is the sequencer.
class HostedOrderings : public testing::Test {
 protected:
  struct IgnoredOutcomes final : order::OutcomeListener {
    void on_outcome(std::uint64_t, const order::Outcome&) override {}
  };
  struct Sequencer final : Client {
    using Client::Client;
    ~Sequencer() override { world_.stop(NodeId{0}, false); }
    void configure(NodeId node, NodeSetup& setup) override {
      setup.ordering = node::OrderedEvents::Sequencer{};
      if (node == NodeId{0}) setup.ordering = {&handle.emplace(journal, node), "all"};
    }
    MemoryJournal journal{world_, Random(1), {}};
    std::optional<MemoryJournal::Handle> handle;
  };

  HostedOrderings() {
    for (const NodeId node : world_.all_nodes()) world_.start(node);
    run(10s);
  }
  void run(Duration time) { world_.run_until(world_.now() + time); }
  NodeHost& host(std::size_t number) { return *world_.host(node_id(number)); }
  static void publish(NodeHost& at, const order::Publication& publication) {
    ASSERT_TRUE(at.ordering().publish(at.order_time(), publication,
                                      std::make_shared<IgnoredOutcomes>(), 0));
  }

  World world_{{.nodes = 3}};
  Sequencer sequencer_{world_};
};

TEST_F(HostedOrderings, ConsumersThatRestartAndCommitReceiveEachEventOnce) {
  OrderChecker checker;
  std::deque<OrderConsumer> consumers;
  for (std::uint64_t seed = 0; seed < 12; ++seed) {
    consumers.emplace_back(world_, checker, Random(seed), "c" + std::to_string(seed), "");
  }
  std::string name;
  for (std::size_t i = 0; i < 200; ++i) {
    name = "e" + std::to_string(i) + ".";
    checker.on_call({name, name, "t", Order::total, host(1).process(), world_.now()});
    publish(host(1),
            {.order = Order::total, .topic = "t", .name = name, .payload = as_bytes(name)});
    for (OrderConsumer& consumer : consumers) consumer.tick(&host(i % 3), i < 190);
    run(100ms);
  }
  EXPECT_TRUE(checker.all_passed(name));
  EXPECT_EQ(checker.violations({{order::GroupId::all, {}}}), OrderChecker::Problems{});
  EXPECT_GT(world_.report()[Count::total_resumed], 0u);
  EXPECT_GT(world_.report()[Count::total_commits], 0u);
}

}  // namespace
}  // namespace starling::sim
