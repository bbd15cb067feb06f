#include "sim/workloads/ordering_host.h"

#include "tests/sim/workloads/hosted_orderings.h"

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

TEST_F(HostedOrderings, BurstBeyondTheCommandRingArrivesInOrder) {
  std::map<Order, std::vector<std::string>> received;
  hosts_[2].on_delivery = [&](const order::Delivery& event) {
    received[event.order].emplace_back(event.name);
  };
  std::vector<std::string> names;
  for (int i = 0; i < 2'000; ++i) {
    names.push_back(std::to_string(i));
    for (const Order order : {Order::fifo, Order::total}) {
      publish(hosts_[1], {.order = order, .topic = "t", .name = names.back()});
    }
  }
  run(3s);
  EXPECT_EQ(received[Order::fifo], names);
  EXPECT_EQ(received[Order::total], names);
}

TEST_F(HostedOrderings, PeersSeeTheSequencerTag) {
  EXPECT_TRUE(
      world_.checkers().serf().row(NodeId{1}, NodeId{0}).meta.contains(order::sequencer_tag));
  EXPECT_EQ(world_.checkers().violations().count(), 0u);
}

}  // namespace
}  // namespace starling::sim
