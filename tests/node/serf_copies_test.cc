// Whole nodes beside Serf members, whose push/pull removes the mark of a Serf copy.
#include "tests/node/node_cluster.h"

namespace starling::node {
namespace {

// Machines 0 to 2 run starling.
struct ClusterWithSerf : NodeCluster, private sim::Client {
  explicit ClusterWithSerf(std::uint64_t seed) : NodeCluster(seed, 1 + seed % 2, 3), Client(world) {
    for (std::size_t machine = 0; machine < size; ++machine) start(machine);
    run_for(1min);
  }
  void block_udp_of(std::size_t machine) {
    const auto action = [machine](sim::NodeId from, sim::NodeId to, sim::LinkProtocol protocol) {
      const bool crosses = (index_of(from) == machine) != (index_of(to) == machine);
      return crosses && protocol == sim::LinkProtocol::udp ? sim::LinkAction::drop
                                                           : sim::LinkAction::pass;
    };
    world.links().add_rule(1, {.action = action});
  }
  void send(std::size_t machine, std::string_view name, std::size_t bytes) {
    const std::string payload(bytes, 'x');
    host(machine)->member().commands().send(
        commands::UserEvent{.name = name, .payload = as_bytes(payload), .starling_only = true}, {});
  }
  void on_event(sim::NodeId node, const Event& event) override {
    if (const auto* const user = event.as<events::User>(); user && index_of(node) == 2)
      seen += user->name;
  }

  std::string seen;  // at machine 2
};

TEST(SerfPushPull, CopyDoesNotOvertakeItsLogWhileUdpIsBlocked) {
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    ClusterWithSerf cluster(seed);
    cluster.block_udp_of(seed <= 4 ? 2 : 1);
    cluster.send(1, "a", 1'000);
    cluster.send(1, "b", 10);
    cluster.run_for(2min);
    cluster.world.links().heal_all();
    cluster.run_for(1min);
    EXPECT_EQ(cluster.seen, "ab") << "seed " << seed;
  }
}

TEST(SerfPushPull, EventOfASerfMemberArrivesWhileUdpIsBlocked) {
  ClusterWithSerf cluster(1);
  cluster.block_udp_of(2);
  cluster.send(5, "a", 10);
  cluster.run_for(2min);
  EXPECT_EQ(cluster.seen, "a");
}

}  // namespace
}  // namespace starling::node
