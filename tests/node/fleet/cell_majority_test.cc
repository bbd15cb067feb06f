#include "node/fleet/cell_majority.h"

#include "tests/node/fleet/fixture.h"

namespace starling::fleet {
namespace {

TEST_F(FleetTest, BridgeThatIsCutOffFromItsCellExportsNoFailure) {
  for (const std::size_t bridge : in_last_cell(sim::FleetRole::bridge)) {
    const auto handle =
        cluster.fleet_node(0).view.remote_changes.add([&](const events::Member& row, MemberStatus) {
          EXPECT_EQ(row.name, layout.name_of(bridge));
        });
    cut([=](std::size_t one, std::size_t other) {
      return one == bridge && other >= 30 && other != one;
    });
    run_for(50s);
    EXPECT_TRUE(cluster.fleet_node(bridge).majority.yields());
    EXPECT_EQ(status_at(0, bridge), MemberStatus::failed);
    cluster.world().links().heal_all();
    ASSERT_TRUE(within(1min, [&] {
      return cluster.converged() && !cluster.fleet_node(bridge).majority.yields();
    }));
  }
}

TEST_F(FleetTest, RackWithADirectoryAndTheBridgesOfAnotherCellRetainsTheirPeers) {
  std::set<std::size_t> rack{0};
  for (const std::size_t bridge : in_last_cell(sim::FleetRole::bridge)) rack.insert(bridge);
  cut([rack](std::size_t one, std::size_t other) {
    return rack.contains(one) != rack.contains(other);
  });
  View& view = cluster.fleet_node(0).view;
  const auto drops = [&](std::size_t agent) {
    return status_at(0, agent) != MemberStatus::alive &&
           !view.retains(*view.members().row_of(layout.name_of(agent)));
  };
  const auto peers = in_last_cell(sim::FleetRole::ordinary);
  EXPECT_FALSE(within(2min, [&] { return std::ranges::any_of(peers, drops); }));
  for (const std::size_t agent : peers) EXPECT_EQ(status_at(0, agent), MemberStatus::failed);
  cluster.world().links().heal_all();
  EXPECT_FALSE(within(1min, [&] { return std::ranges::any_of(peers, drops); }));
  EXPECT_TRUE(cluster.converged());
}

TEST_F(FleetTest, LargestOfThreeMinoritiesServesTheCell) {
  std::map<std::size_t, std::size_t> sides;  // of 4, 3 and 3 agents, with one bridge each
  for (const auto role : {sim::FleetRole::bridge, sim::FleetRole::ordinary}) {
    for (const std::size_t agent : in_last_cell(role)) sides.emplace(agent, sides.size() % 3);
  }
  ASSERT_EQ(sides.size(), 10u);
  cut([sides](std::size_t one, std::size_t other) {
    return one >= 30 && other >= 30 && sides.at(one) != sides.at(other);
  });
  run_for(90s);
  EXPECT_FALSE(cluster.fleet_node(0).view.stale());
  for (const auto& [agent, side] : sides)
    EXPECT_EQ(status_at(0, agent), side == 0 ? MemberStatus::alive : MemberStatus::failed) << agent;
  for (const std::size_t bridge : in_last_cell(sim::FleetRole::bridge))
    EXPECT_EQ(cluster.fleet_node(bridge).majority.yields(), sides[bridge] != 0) << bridge;
}

}  // namespace
}  // namespace starling::fleet
