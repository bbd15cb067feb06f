// Whole nodes beside Serf members, whose push/pull removes the mark of a Serf copy.
#include "tests/node/node_cluster.h"

namespace starling::node {
namespace {

// Machines 0 to 2 run starling, unless options are given.
struct ClusterWithSerf : NodeCluster, private sim::Client {
  explicit ClusterWithSerf(std::uint64_t seed) : NodeCluster(seed, 1 + seed % 2, 3), Client(world) {
    for (std::size_t machine = 0; machine < size; ++machine) start(machine);
    run_for(1min);
  }
  explicit ClusterWithSerf(const sim::WorldOptions& options) : NodeCluster(options), Client(world) {
    for (std::size_t machine = 0; machine < options.nodes; ++machine) start(machine);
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
  std::uint64_t partial_surveys() {
    std::optional<std::uint64_t> count;
    host(2)->member().commands().request_stats(
        [&](const Stats* stats) { count = stats->counters.event_surveys_partial; });
    within(1min, [&] { return count.has_value(); });
    return count.value_or(UINT64_MAX);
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
  EXPECT_EQ(cluster.partial_surveys(), 0u);
}

TEST(SerfPushPull, SurveyIsCountedAsPartialWithMoreThan32StarlingPeers) {
  for (const std::size_t peers : {32, 33}) {
    ClusterWithSerf cluster({.nodes = peers + 2,
                             .log_store_bytes = 256u << 10,
                             .serf_share = 1,
                             .starling_nodes = peers + 1,
                             .stats_interval = {},
                             .checked = false});
    const std::size_t serf = peers + 1;
    cluster.block_udp_of(serf);
    cluster.send(serf, "a", 10);
    cluster.run_for(100ms);
    cluster.host(2)->member().joiner().join({sim::name_of(sim::node_id(serf))}, true,
                                            [](std::size_t, const Error&) {});
    cluster.run_for(1min);
    EXPECT_EQ(cluster.seen, "a");
    EXPECT_EQ(cluster.partial_surveys(), peers - 32);
  }
}

}  // namespace
}  // namespace starling::node
