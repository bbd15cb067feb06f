#include "node/fleet/node.h"

#include "tests/node/fleet/fixture.h"
#include "tests/node/node_cluster.h"

namespace starling::fleet {
namespace {

class FleetNode : public testing::TestWithParam<std::uint64_t> {};

std::map<std::string, std::string> rows_of(member::MembersMirror& mirror) {
  std::map<std::string, std::string> rows;
  member::MembersMirror::Walk walk;
  mirror.visit_more(walk, SIZE_MAX, [&](const member::MemberView& row) {
    rows[std::string(row.name)] = encode_row(row);
  });
  return rows;
}

TEST_P(FleetNode, BridgeRestartsAndAPartitionLoseNoEventAndNoRow) {
  const sim::FleetLayout layout{.cells = 4, .cell_size = 12, .compress = false};
  sim::FleetCluster cluster(layout, GetParam());
  ASSERT_TRUE(cluster.form());
  sim::World& world = cluster.world();
  world.run_until(world.now() + 3s);
  world.network().conditions().loss = 0.02;

  // Only agents that never restart send and record events.
  std::vector<std::size_t> stable, victims;
  using Histories = std::map<std::string, std::string>;  // by sender
  Histories sent;
  std::map<std::size_t, Histories> delivered;
  for (std::size_t agent = 0; agent < layout.agents(); ++agent) {
    (cluster.fleet_node(agent).topology.backbone() ? victims : stable).push_back(agent);
    cluster.host(agent).event_hook = [&, agent](const Event& event) {
      if (const auto* user = event.as<events::User>())
        delivered[agent][std::string(user->name)] += as_text(user->payload);
    };
  }
  Rng random(GetParam());
  for (int step = 0; step < 200; ++step) {
    const std::size_t sender = stable[random.next() % stable.size()];
    const std::string name = std::to_string(sender), payload = std::to_string(step) + " ";
    sim::send_fleet_event(cluster.host(sender).member(), name, payload);
    sent[name] += payload;
    world.run_until(world.now() + 1ms * random.below(6));
    const std::size_t victim = victims[random.next() % victims.size()];
    if (step % 4 == 0) cluster.running(victim) ? cluster.power_off(victim) : cluster.start(victim);
    if (step == 50) cluster.isolate(1);
    if (step == 120) world.links().heal_all();
    world.run_until(world.now() + 100ms);
  }
  for (const std::size_t victim : victims) {
    if (!cluster.running(victim)) cluster.start(victim);
  }
  world.run_until(world.now() + 20s);
  ASSERT_TRUE(cluster.await(60s, 1s, [&] { return cluster.converged(); }));

  for (const std::size_t agent : stable) {
    for (const auto& [name, history] : sent)
      ASSERT_EQ(delivered[agent][name], history) << name << " at " << agent;
  }
  std::map<std::string, std::string> all;
  for (std::size_t cell = 0; cell < layout.cells; ++cell)
    all.merge(rows_of(cluster.host(layout.first_of(cell) + 1).mirror));
  EXPECT_TRUE(rows_of(cluster.fleet_node(0).view.members()) == all);
}

// Seed 36 needs the request for a missing event.
INSTANTIATE_TEST_SUITE_P(Seeds, FleetNode, testing::Values(1, 2, 36));

constexpr const char* new_key = "AAECAwQFBgcICQoLDA0ODw==";

// Returns the number of responses, or nothing after an error.
std::optional<int> change_key(sim::FleetCluster& cluster, std::size_t at, std::string change) {
  std::optional<int> responses;
  bool done = false;
  cluster.fleet_node(at).requests.request_keys(
      {.change = change, .argument = new_key},
      [&](const member::KeyOutcome& outcome, const std::string& error) {
        if (error.empty()) responses = static_cast<int>(outcome.num_resp);
        done = true;
      });
  EXPECT_TRUE(cluster.await(2min, 10ms, [&] { return done; }));
  return responses;
}

TEST_F(FleetTest, KeyChangeInASplitCellFailsUntilTheOtherPartIsRemoved) {
  auto side = in_last_cell(sim::FleetRole::ordinary);
  side.resize(4);
  cut([side](std::size_t one, std::size_t other) {
    return std::ranges::count(side, one) > 0 && other >= 30 && std::ranges::count(side, other) == 0;
  });
  run_for(1min);
  ASSERT_TRUE(std::ranges::any_of(
      side, [&](std::size_t agent) { return cluster.fleet_node(agent).topology.connected(); }));
  EXPECT_EQ(change_key(cluster, 5, "install-key"), std::nullopt);
  for (const std::size_t agent : side) {
    EXPECT_EQ(status_at(0, agent), MemberStatus::failed);
    cluster.fleet_node(5).requests.force_leave(layout.name_of(agent), false, [](const Error&) {});
  }
  run_for(10s);
  EXPECT_EQ(change_key(cluster, 5, "install-key"), 36);
}

TEST(FleetPartitions, MinorityCannotChangeKeysWhileItRetainsALargeCell) {
  sim::FleetCluster cluster({.cells = 3, .cell_size = 16}, 1);
  ASSERT_TRUE(cluster.form());
  cluster.world().run_until(cluster.world().now() + 15s);
  for (std::size_t agent = 16; agent < 48; ++agent) cluster.power_off(agent);
  cluster.world().run_until(cluster.world().now() + 1min);
  EXPECT_EQ(change_key(cluster, 5, "install-key"), std::nullopt);
  cluster.world().run_until(cluster.world().now() + View::minority_time);
  EXPECT_EQ(change_key(cluster, 5, "install-key"), 16);
  EXPECT_EQ(change_key(cluster, 5, "use-key"), 16);
}

TEST(FleetPartitions, KeyChangeReachesOrReportsSurvivorsBeyondTheSuccessors) {
  const sim::FleetLayout layout{.cells = 3, .cell_size = 24};
  sim::FleetCluster cluster(layout, 1);
  ASSERT_TRUE(cluster.form());
  cluster.world().run_until(cluster.world().now() + 35s);
  std::map<NameHash, std::size_t> ranked;
  for (std::size_t agent = 48; agent < 72; ++agent)
    ranked[hash_name(layout.name_of(agent))] = agent;
  cluster.power_off(48);  // the directory
  ranked.erase(hash_name(layout.name_of(48)));
  for (int i = 0; i < 11; ++i) cluster.power_off(ranked.extract(ranked.begin()).mapped());
  ASSERT_TRUE(cluster.await(1min, 10ms, [&] { return cluster.unreachable_cells(0) > 0; }));
  EXPECT_EQ(change_key(cluster, 0, "install-key").value_or(60), 60);
}

TEST(FleetPartitions, FailedCellWithMoreMembersThanSuccessorsBlocksNoKeyChange) {
  sim::FleetCluster cluster({.cells = 3, .cell_size = 16}, 1);
  ASSERT_TRUE(cluster.form());
  cluster.world().run_until(cluster.world().now() + 15s);
  for (std::size_t agent = 32; agent < 48; ++agent) cluster.power_off(agent);
  cluster.world().run_until(cluster.world().now() + 5s);
  EXPECT_EQ(change_key(cluster, 5, "install-key"), 32);
  EXPECT_EQ(change_key(cluster, 5, "use-key"), 32);
}

node::NodeSetup setup_in_zone(std::string name, bool directory = false) {
  return {.options = {.zone = name, .retry_join = {"n000"}},
          .cell = FleetOptions{.cell = std::string(unassigned_cell), .directory = directory}};
}

TEST(FleetPartitions, DirectoryLoadsACellThatIsSplitInHalves) {
  for (const std::size_t half : {1u, 2u, 3u}) {
    node::NodeCluster cluster;
    cluster.start(0, setup_in_zone("east", true));
    for (std::size_t i = 1; i <= 2 * half; ++i) cluster.start(i, setup_in_zone("west"));
    ASSERT_TRUE(cluster.all_ready());
    cluster.run_for(40s);
    cluster.world.links().add_rule(
        1, {.action = [=](sim::NodeId from, sim::NodeId to, sim::LinkProtocol) {
          const std::size_t one = index_of(from) % 8, other = index_of(to) % 8;
          const bool drops = one % 7 != 0 && other % 7 != 0 && one % 2 != other % 2;
          return drops ? sim::LinkAction::drop : sim::LinkAction::pass;
        }});
    cluster.run_for(2min);
    EXPECT_FALSE(cluster.host(0)->cell->fleet.view.stale()) << half;
    const node::NodeHost& added = cluster.start(7, setup_in_zone("east", true));
    EXPECT_TRUE(cluster.within(10min, [&] { return added.ready(); }))
        << half << added.node.status().not_ready;
  }
}

TEST(FleetPartitions, QueryReportsAShortOutageOfMembersWithoutADetectionTime) {
  node::NodeCluster cluster;
  for (std::size_t i = 0; i < 8; ++i)
    cluster.start(i, setup_in_zone(i < 6 ? "east" : "west", i == 0));
  ASSERT_TRUE(cluster.all_ready());
  cluster.run_for(40s);
  cluster.world.links().split(0, {0, 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, 1, 1});
  cluster.world.at_instant(cluster.world.now() + 3s, [&] { cluster.world.links().heal_all(); });
  cluster.run_for(2s);
  Node& fleet = cluster.host(0)->cell->fleet;
  int acks = 0;
  bool incomplete = false;
  member::QueryCallbacks callbacks;
  callbacks.on_ack = [&](auto) { ++acks; };
  callbacks.on_incomplete = [&](auto, auto) { incomplete = true; };
  fleet.requests.send_query({.name = "ping", .want_acks = true}, callbacks, [](const auto&) {});
  EXPECT_FALSE(cluster.within(30s, [&] { return fleet.view.members().living() != 8; }));
  EXPECT_TRUE(acks == 8 || incomplete) << acks;
}

TEST_F(FleetTest, SuccessorsDoNotDisplaceTheSequencerTag) {
  run_for(30s);
  for (const std::size_t bridge : in_last_cell(sim::FleetRole::bridge)) {
    set_tags(bridge, {{"sequencer", std::string(400, 't')}});
    run_for(3s);
    const auto row =
        cluster.fleet_node(0).topology.backbone()->mirror().find(layout.name_of(bridge));
    EXPECT_TRUE(find_tag(row->tags, "sequencer")) << row->tags.size();
  }
}

}  // namespace
}  // namespace starling::fleet
