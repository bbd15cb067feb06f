#include "sim/workloads/order_consumer.h"

#include "tests/sim/workloads/hosted_orderings.h"

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

TEST_F(HostedOrderings, ConsumersThatRestartAndCommitReceiveEachEventOnce) {
  OrderChecker checker;
  std::deque<OrderConsumer> consumers;
  for (std::uint64_t seed = 0; seed < 12; ++seed) {
    consumers.emplace_back(world_, checker, Random(seed), "c" + std::to_string(seed), "");
  }
  std::string name;
  for (std::size_t i = 0; i < 200; ++i) {
    name = "e" + std::to_string(i) + ".";
    checker.on_call({name, name, "t", Order::total, hosts_[1].process(), world_.now()});
    publish(hosts_[1],
            {.order = Order::total, .topic = "t", .name = name, .payload = as_bytes(name)});
    for (OrderConsumer& consumer : consumers) consumer.tick(&hosts_[i % 3], i < 190);
    run(100ms);
  }
  EXPECT_TRUE(checker.all_passed(name));
  EXPECT_EQ(checker.violations({{order::GroupId::all, {}}}), OrderChecker::Problems{});
  EXPECT_GT(world_.report()[Count::total_resumed], 0u);
  EXPECT_GT(world_.report()[Count::total_commits], 0u);
}

}  // namespace
}  // namespace starling::sim
