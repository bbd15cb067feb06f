#include "node/fleet/placement.h"

#include "tests/node/fleet/fixture.h"
#include "tests/node/fleet/whole_fleet.h"

namespace starling::fleet {
namespace {

struct PlacementTest : FleetTest {
  // Returns the cell and the number of members to join, or the error.
  std::string place(const std::string& cell, const std::string& zone) {
    const PlacementRequest request{cell, zone, false, 2, {IpAddress::v4(10, 9, 9, 9), ++port}};
    const CallResult result =
        call(ChannelKind::placement, {address_of(35)}, encode_fields(request));
    if (result.responses.empty()) return result.error.value();
    const Placement placement = read_message<Placement>(as_bytes(result.responses[0])).value();
    return member::format_text("{}/{}", placement.cell, placement.members.size());
  }
  std::uint16_t port = 0;
};

TEST_F(PlacementTest, SeedCountsAssignmentsBeforeTheirAgentsJoin) {
  for (const std::size_t directory : {0u, 10u, 20u}) cluster.power_off(directory);
  run_for(5s);  // the seed now owns all cells
  for (const char* expected : {"z-1/1", "z-1/1", "z-2/1", "z-2/1", "z-3/1"})
    EXPECT_EQ(place("", "z"), expected);
}

TEST_F(WholeFleetTest, MemberThatIsNeverABridgeWaitsForACellThatHasOne) {
  zones = "y";
  ASSERT_TRUE(form("A"));
  const auto place = [&](std::size_t machine, const char* role) {
    node::NodeSetup setup{.options = {.tags = {{bridge_tag, role}}},
                          .cell = FleetOptions{.cell = "auto", .zone = "z", .cell_size = 2},
                          .kv = false};
    setup.options.zone = "z";
    setup.options.retry_join = {sim::name_of(sim::node_id(0))};
    world.start(sim::node_id(machine), std::move(setup));
  };
  for (const std::size_t machine : {1, 2, 3, 4}) place(machine, bridge_never);
  run_for(10s);
  EXPECT_FALSE(fleet_at(1).topology.has_cell());
  place(5, "no");
  ASSERT_TRUE(within(2min, [&] { return all_ready(); }));
  for (const std::size_t machine : {1, 2, 3, 4})
    EXPECT_EQ(fleet_at(machine).topology.options().cell, "z-1");
}

TEST_F(WholeFleetTest, NextAgentReplacesTheLastBridgeOfAMemberThatIsNeverOne) {
  zones = "y";
  ASSERT_TRUE(form("A"));
  const auto place = [&](std::size_t machine, member::Tags tags = {}) {
    node::NodeSetup setup{.options = {.tags = std::move(tags), .retry_join = {"n000"}},
                          .cell = FleetOptions{.cell = "auto", .zone = "z", .cell_size = 2},
                          .kv = false};
    setup.options.zone = "z";
    world.start(sim::node_id(machine), std::move(setup));
    run_for(10s);
    return fleet_at(machine).topology.options().cell;
  };
  EXPECT_EQ(place(1), "z-1");
  EXPECT_EQ(place(4, {{bridge_tag, bridge_never}}), "z-1");
  for (const std::size_t machine : {2, 3}) EXPECT_EQ(place(machine), "z-1");
  EXPECT_NE(place(5), "z-1");
  for (const std::size_t machine : {1, 2, 3}) exit(machine);
  run_for(10s);
  ASSERT_FALSE(host(4)->ready());
  EXPECT_EQ(place(6), "z-1");
  EXPECT_TRUE(all_ready());
}

TEST_F(PlacementTest, FoundersOfANewCellJoinEachOther) {
  for (const char* expected : {"new/1", "new/2", "new/3", "new/4", "new/4"})
    EXPECT_EQ(place("new", "z"), expected);
}

TEST_F(PlacementTest, ExistingCellAcceptsOnlyItsZone) {
  EXPECT_EQ(place("cell-1", layout.zone_name(10)), "cell-1/3");
  EXPECT_TRUE(place("cell-1", "z").contains("use another cell name"));
  EXPECT_EQ(place("a b", "z"), "invalid request");
}

TEST_F(PlacementTest, CellWithoutBridgesKeepsItsZoneWhileAMemberResponds) {
  std::vector<std::uint8_t> sides(2 * layout.agents());
  for (std::size_t agent = 10; agent < 20; ++agent) sides[layout.agents() + agent] = 1;
  cluster.world().links().split(0, std::move(sides));
  run_for(5s);
  ASSERT_EQ(cluster.unreachable_cells(0), 1u);
  EXPECT_TRUE(place("cell-1", "z").contains("use another cell name"));
  for (std::size_t agent = 10; agent < 20; ++agent) cluster.power_off(agent);
  EXPECT_EQ(place("cell-1", "z"), "cell-1/1");
}

TEST_F(PlacementTest, BurstThroughNineSeedsOverfillsNoCell) {
  PlacementRequest request{.zone = "z", .cell_size = 48, .gossip = address_of(5)};
  for (std::size_t seed = 0; seed < 9; ++seed) request.seeds.push_back(address_of(4 * seed));
  std::map<std::string, int> sizes;
  for (std::size_t agent = 0; agent < 500; ++agent) {
    const CallResult result =
        call(ChannelKind::placement, {request.seeds[agent % 9]}, encode_fields(request));
    ASSERT_LE(++sizes[read_message<Placement>(as_bytes(result.responses.at(0))).value().cell], 60);
    ASSERT_TRUE(agent >= 9 || sizes.size() == 1);
  }
  EXPECT_LE(sizes.size(), 500u / 48 + 9);
}

TEST_F(WholeFleetTest, NewMemberJoinsACellThatHasLostOnlyTheBackbone) {
  ASSERT_TRUE(form("Aaabb"));
  const auto is_blocked = [](std::size_t port) { return port == size + 3 || port == size + 4; };
  block([=](std::size_t one, std::size_t other) { return is_blocked(one) && !is_blocked(other); });
  run_for(1min);
  cells += 'b';
  boot(5);
  ASSERT_TRUE(within(1min, [&] { return host(5)->ready(); }));
  EXPECT_EQ(host(5)->mirror.living(), 3u);
  EXPECT_FALSE(within(30s, [&] { return status_at(0, 3) != MemberStatus::alive; }));
}

}  // namespace
}  // namespace starling::fleet
