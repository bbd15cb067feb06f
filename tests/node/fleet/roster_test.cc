#include "node/fleet/roster.h"

#include "tests/node/fleet/fixture.h"
#include "tests/node/fleet/whole_fleet.h"

namespace starling::fleet {
namespace {

TEST_F(FleetTest, AgentPrefersTheDirectoryOfItsZoneUntilItFails) {
  const std::size_t agent = in_last_cell(sim::FleetRole::ordinary).front();
  const auto directories = [&] { return cluster.fleet_node(agent).roster.directories(); };
  ASSERT_EQ(directories().size(), 3u);
  EXPECT_EQ(directories().front(), address_of(0));
  cluster.power_off(0);
  EXPECT_TRUE(within(1100ms, [&] { return directories().size() == 2; }));
  cluster.power_off(agent);
  cluster.start(agent);
  EXPECT_TRUE(within(1s, [&] { return directories().size() == 2; }));
}

TEST_F(FleetTest, OutdatedRosterOfAFormerBridgeIsNotApplied) {
  const std::size_t agent = in_last_cell(sim::FleetRole::ordinary).front();
  const auto directories = [&] { return cluster.fleet_node(agent).roster.directories().size(); };
  const std::array stamp{static_cast<std::byte>(StampKind::roster)};
  const std::string empty = encode_fields(std::map<std::string, std::string>());
  cluster.host(agent).member().commands().send(
      commands::UserEvent{.payload = as_bytes(empty), .stamp = stamp, .auxiliary = true}, {});
  EXPECT_FALSE(within(3s, [&] { return directories() != 3; }));
}

TEST_F(WholeFleetTest, AgentThatWasBrieflyABridgeOfItsOwnLoadsTheRoster) {
  ASSERT_TRUE(form("Aaaaaa"));
  std::size_t agent = 1;
  while (fleet_at(agent).topology.backbone() != nullptr) ++agent;
  const Instant heals = world.now() + 8s;
  block([=, this](std::size_t port, std::size_t) {
    return port == size + agent || (port == agent && world.now() < heals);
  });
  boot(agent);
  run_for(90s);
  ASSERT_TRUE(host(agent)->ready());
  EXPECT_EQ(fleet_at(agent).roster.directories().size(), 1u);
}

TEST_F(WholeFleetTest, RosterOfABridgeInAMinorityDoesNotOutlastThePartition) {
  ASSERT_TRUE(form("Abbbbcc"));
  std::size_t agent = 1, bridge = 1;
  while (fleet_at(agent).topology.bridge_rank()) ++agent;
  while (fleet_at(bridge).topology.bridge_rank() != 2u) ++bridge;
  const auto is_cut_off = [=](std::size_t port) {
    return port % size == agent || port % size == bridge || port % size == 6;
  };
  cells[bridge] = 'B';  // a further seed for the agent
  // In some rounds, the bridge loses the directory before it ranks first and broadcasts.
  for (int round = 0; round < 30; ++round) {
    block([=](std::size_t one, std::size_t other) { return is_cut_off(one) != is_cut_off(other); });
    ASSERT_TRUE(within(1min, [&] { return fleet_at(bridge).roster.directories().empty(); }));
    boot(agent);
    within(2s, [&] { return host(agent)->ready(); });
    world.links().heal_all();
    run_for(30s);
    EXPECT_EQ(fleet_at(agent).roster.directories().size(), 1u) << round;
  }
}

TEST_F(WholeFleetTest, SequencerThatLeavesAsTheLastBridgeOfItsCellIsNoLongerListed) {
  ASSERT_TRUE(form("Aa"));
  start(2, {.options = {.tags = {{"sequencer", "all"}}, .retry_join = {"n000"}},
            .cell = FleetOptions{.cell = "b", .sequencer = true},
            .kv = false});
  start(3, {.options = {.tags = {{bridge_tag, bridge_never}}, .retry_join = {"n000"}},
            .cell = FleetOptions{.cell = "b"},
            .kv = false});
  run_for(30s);
  ASSERT_TRUE(fleet_at(1).roster.address_of("n002"));
  exit(2);
  run_for(10s);
  EXPECT_FALSE(fleet_at(1).roster.address_of("n002"));
}

TEST_F(WholeFleetTest, FailedSequencerStaysListedAcrossRestartsOfBridgesUntilItsForcedLeave) {
  ASSERT_TRUE(form("Aabbbbc"));
  start(7, {.options = {.tags = {{"sequencer", "billing"}}, .retry_join = {"n000"}},
            .cell = FleetOptions{.cell = "c", .sequencer = true},
            .kv = false});
  run_for(30s);
  cut_power(7);
  run_for(30s);
  for (std::size_t machine = 0; machine < 6; ++machine) {
    ASSERT_TRUE(exit(machine, sim::Exit::stop).empty());
    boot(machine);
    run_for(20s);
  }
  const auto lists = [this](std::size_t at) { return fleet_at(at).roster.address_of("n007"); };
  for (std::size_t machine = 0; machine < 6; ++machine) EXPECT_TRUE(lists(machine)) << machine;
  host(2)->node.force_leave("n007", false, [](const Error& error) { EXPECT_EQ(error.text, ""); });
  run_for(1s);
  for (std::size_t machine = 0; machine < 6; ++machine) EXPECT_FALSE(lists(machine)) << machine;
}

TEST_F(WholeFleetTest, NewBridgeListsADirectoryThatTheBackboneHasReapedWhileItResponds) {
  reconnect_timeout = 30s;
  ASSERT_TRUE(form("Abbcc"));
  block([](std::size_t port, std::size_t) { return port == size; });
  run_for(2min);
  ASSERT_FALSE(fleet_at(1).topology.backbone()->mirror().find("n000"));
  cells[1] = 'B';  // a seed that reaches the backbone
  adjust = [](std::size_t, node::NodeSetup& setup) { setup.cell->directory = false; };
  for (const std::size_t machine : {3, 4}) boot(machine);
  ASSERT_TRUE(within(1min, [&] { return host(3)->ready(); }));
  EXPECT_FALSE(within(2min, [&] { return fleet_at(3).roster.directories().empty(); }));
}

}  // namespace
}  // namespace starling::fleet
