#include "node/fleet/name_conflicts.h"

#include "tests/node/node_cluster.h"

namespace starling::fleet {
namespace {

using namespace std::chrono_literals;

// Machine 0 is the seed and shares a cell with 1. Machines 2 and 3 share another.
struct NameConflictsTest : testing::Test, node::NodeCluster {
  void SetUp() override {
    add(0, "east");
    add(2, "west");
    ASSERT_TRUE(all_ready());
  }
  void add(std::size_t machine, const std::string& cell, const std::string& name = "") {
    start(machine, {.options = {.node_name = name, .retry_join = {"n000"}},
                    .cell = FleetOptions{.cell = cell, .directory = cell == "hub"},
                    .kv = false});
  }
  bool lists(std::size_t machine) {
    const auto row = host(4)->members().find("web");
    return row && row->status == MemberStatus::alive &&
           row->endpoint == sim::endpoint_of(sim::node_id(machine));
  }
};

TEST_F(NameConflictsTest, NewcomerQuitsAndIsNeverListed) {
  add(4, "hub");
  add(1, "east", "web");
  ASSERT_TRUE(within(1min, [&] { return lists(1); }));
  add(3, "west", "web");
  EXPECT_FALSE(within(30s, [&] { return !lists(1); }));
  EXPECT_TRUE(host(1)->lost.empty());
  EXPECT_EQ(host(3)->lost, std::vector<std::string>{"web"});
  EXPECT_GT(host(1)->logged("rename that member"), 0u);
  EXPECT_EQ(host(3)->logged("quitting; rename this member"), 1u);
}

TEST_F(NameConflictsTest, NewDirectoryListsTheOlderOfTwoEstablishedMembers) {
  add(3, "west", "web");
  run_for(10s);
  // As a bridge, it would find its rival without a directory.
  start(1, {.options = {.node_name = "web",
                        .tags = {{bridge_tag, bridge_never}},
                        .retry_join = {"n000"}},
            .cell = FleetOptions{.cell = "east"},
            .kv = false});
  run_for(NameConflicts::newcomer_time);
  for (int run = 0; run < 4; ++run) {  // the order of the feeds varies
    add(4, "hub");
    run_for(20s);
    EXPECT_TRUE(lists(3));
  }
  EXPECT_TRUE(host(1)->lost.empty() && host(3)->lost.empty());
}

TEST_F(NameConflictsTest, LoneDuplicateOfABridgeQuits) {
  add(1, "east", "web");
  run_for(10s);
  add(3, "north", "web");
  EXPECT_TRUE(within(10s, [&] { return !host(3)->lost.empty(); }));
  EXPECT_TRUE(host(1)->lost.empty());
  EXPECT_GT(host(1)->logged("rename that member"), 0u);
}

TEST_F(NameConflictsTest, MemberThatHasMovedKeepsItsName) {
  add(4, "hub");
  add(1, "east", "web");
  ASSERT_TRUE(within(1min, [&] { return lists(1); }));
  cut_power(1);
  add(3, "west", "web");
  EXPECT_TRUE(within(1min, [&] { return lists(3); }));
  run_for(20s);
  EXPECT_TRUE(host(3)->lost.empty());
}

TEST_F(NameConflictsTest, TimeBeforeTheJoinDoesNotCount) {
  add(4, "hub");
  isolate(3);
  add(3, "west", "web");
  run_for(1min);
  add(1, "east", "web");
  run_for(10s);
  world.links().heal_all();
  EXPECT_TRUE(within(1min, [&] { return !host(3)->lost.empty(); }));
  EXPECT_TRUE(host(1)->lost.empty());
}

TEST_F(NameConflictsTest, RestartedOnlyMemberOfACellKeepsItsName) {
  for (int run = 0; run < 2; ++run) {
    add(1, "north", "web");
    run_for(20s);
  }
  add(3, "west", "web");
  EXPECT_TRUE(within(30s, [&] { return !host(3)->lost.empty(); }));
  EXPECT_TRUE(host(1)->lost.empty());
}

TEST(NameConflicts, NewGatewayGivesUpAHostedMemberThatAnotherCellHas) {
  constexpr std::size_t size = node::NodeCluster::size;
  node::NodeCluster cluster({.nodes = size,
                             .backbones = true,
                             .hosted_members = 1,
                             .stats_interval = {},
                             .checked = false});
  const std::string device = sim::name_of(cluster.world.hosted_members().member(0));
  cluster.world.hosted_members().move(cluster.world.hosted_members().member(0), sim::node_id(2));
  for (const auto& [machine, cell] : {std::pair(0, "hub"), {1, "east"}, {2, "west"}}) {
    cluster.start(machine,
                  {.options = {.node_name = machine == 1 ? device : "", .retry_join = {"n000"}},
                   .cell = FleetOptions{.cell = cell, .directory = machine == 0},
                   .kv = false});
    cluster.run_for(15s);
  }
  EXPECT_TRUE(cluster.host(1)->lost.empty());
  EXPECT_EQ(std::set(std::from_range, cluster.host(2)->lost), std::set{device});
}

}  // namespace
}  // namespace starling::fleet
