#include "node/fleet/topology.h"

#include "tests/node/fleet/fixture.h"

namespace starling::fleet {
namespace {

TEST_F(FleetTest, NewBridgesReplaceFailedOnesAndLeaveWhenTheyReturn) {
  const auto bridges = in_last_cell(sim::FleetRole::bridge);
  ASSERT_EQ(bridges.size(), 3u);
  cluster.power_off(0);  // the only seed
  for (const std::size_t bridge : bridges) cluster.power_off(bridge);
  EXPECT_TRUE(within(10s, [&] { return cluster.lists_as_failed(10, bridges[0]); }));
  EXPECT_EQ(in_last_cell(sim::FleetRole::bridge).size(), 3u);
  cluster.start(0);
  for (const std::size_t bridge : bridges) cluster.start(bridge);
  EXPECT_TRUE(within(
      30s, [&] { return in_last_cell(sim::FleetRole::bridge) == bridges && cluster.converged(); }));
  EXPECT_EQ(cluster.checker().violations(), 0u);
}

TEST_F(FleetTest, OnlyFleetMessagesCrossCells) {
  std::vector<std::string> received;
  cluster.host(35).member().direct().read(
      {DirectMessageKind{63}, DirectMessageKind{100}},
      [&](const ReplyTo&, Bytes message) { received.emplace_back(as_text(message)); });
  member::Member& sender = cluster.host(5).member();
  for (const std::string_view message : {"\x3f", "\x64"})
    sender.direct().reply({.at = address_of(35), .fleet = message == "\x64"}, as_bytes(message));
  sender.commands().send(commands::Join{.at = address_of(35)}, {});
  run_for(1s);
  EXPECT_EQ(received, std::vector<std::string>{"\x64"});
  EXPECT_EQ(sender.mirror().size(), 10u);
}

TEST_F(FleetTest, BridgesThatLoseTheBackboneAreReplacedUntilItReturns) {
  const auto bridges = in_last_cell(sim::FleetRole::bridge);
  sim::World& world = cluster.world();
  const auto is_blocked = [&](sim::NodeId port) {
    return std::ranges::count(bridges, index_of(port) - layout.agents()) > 0;
  };
  world.links().add_rule(1, {.action = [&](sim::NodeId from, sim::NodeId to, sim::LinkProtocol) {
                           return is_blocked(from) || is_blocked(to) ? sim::LinkAction::drop
                                                                     : sim::LinkAction::pass;
                         }});
  run_for(20s);
  EXPECT_TRUE(cluster.fleet_node(0).view.unreachable_cells().empty());
  for (const std::size_t bridge : bridges) EXPECT_FALSE(cluster.bridge_rank(bridge));
  EXPECT_EQ(cluster.checker().violations(), 0u);
  EXPECT_FALSE(within(20s, [&] { return cluster.bridge_rank(bridges[0]).has_value(); }));
  world.links().heal_all();
  EXPECT_TRUE(within(2min, [&] {
    return std::ranges::all_of(bridges,
                               [&](auto each) { return cluster.bridge_rank(each).has_value(); });
  }));
}

TEST_F(FleetTest, BridgesThatReachOnlyTheirCellAreReplacedUntilOthersRespond) {
  const auto bridges = in_last_cell(sim::FleetRole::bridge);
  const auto serves = [&](std::size_t agent) { return cluster.bridge_rank(agent).has_value(); };
  cut([&](std::size_t one, std::size_t other) {
    return std::ranges::count(bridges, one) > 0 && other < 30;
  });
  run_for(25s);
  EXPECT_TRUE(std::ranges::none_of(bridges, serves));
  EXPECT_TRUE(cluster.fleet_node(0).view.unreachable_cells().empty());
  EXPECT_FALSE(within(1min, [&] { return std::ranges::any_of(bridges, serves); }));
  cluster.world().links().heal_all();
  EXPECT_TRUE(within(2min, [&] { return std::ranges::all_of(bridges, serves); }));
}

TEST_F(FleetTest, ReplacedBridgesReturnOnceAllOtherCellsHaveFailed) {
  const auto bridges = in_last_cell(sim::FleetRole::bridge);
  const auto serves = [&](std::size_t agent) {
    return cluster.bridge_rank(agent) && cluster.fleet_node(agent).topology.connected();
  };
  cut([&](std::size_t one, std::size_t other) {
    return std::ranges::count(bridges, one) > 0 && other < 30;
  });
  run_for(25s);
  ASSERT_TRUE(std::ranges::none_of(bridges, serves));
  for (std::size_t agent = 0; agent < 30; ++agent) cluster.power_off(agent);
  EXPECT_TRUE(within(3min, [&] { return std::ranges::all_of(bridges, serves); }));
}

// A new member cannot tell yet that its seed is in its own cell.
TEST_F(FleetTest, BridgeThatIsReportedAsItsOwnSeekerStaysConnected) {
  const std::size_t bridge = in_last_cell(sim::FleetRole::bridge).front();
  for (std::size_t agent = 0; agent < 30; ++agent) cluster.power_off(agent);
  run_for(2min);
  cluster.host(in_last_cell(sim::FleetRole::ordinary).front())
      .member()
      .direct()
      .reply({.at = address_of(bridge)}, as_bytes(encode_fields(BridgeSought{address_of(bridge)})));
  EXPECT_FALSE(within(20s, [&] { return !cluster.fleet_node(bridge).topology.connected(); }));
}

TEST_F(FleetTest, BridgesOfAPartitionedCellKeepTheirRoles) {
  const auto bridges = in_last_cell(sim::FleetRole::bridge);
  const auto has_changed = [&] { return in_last_cell(sim::FleetRole::bridge) != bridges; };
  cut([](std::size_t one, std::size_t other) { return one >= 30 && other < 30; });
  EXPECT_FALSE(within(1min, has_changed));
  cluster.world().links().heal_all();
  EXPECT_FALSE(within(1min, has_changed));
}

TEST_F(FleetTest, BridgesWhoseEnginesCannotStartAreReplaced) {
  const auto bridges = in_last_cell(sim::FleetRole::bridge);
  for (const std::size_t bridge : bridges) cluster.power_off(bridge);
  for (const std::size_t bridge : bridges) {
    cluster.start(bridge);
    cluster.host(bridge).second_node.reset();
  }
  run_for(30s);
  for (const std::size_t bridge : bridges) EXPECT_FALSE(cluster.bridge_rank(bridge));
  EXPECT_EQ(cluster.unreachable_cells(0), 0u);
}

}  // namespace
}  // namespace starling::fleet
