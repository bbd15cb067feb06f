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

// Machine 0 is a directory in another zone. The agents 1 and 2 share z-1 with the subscribers 3 and
// 4, which are never bridges. The agents 5 and 6 have the next cell.
struct StrandedFleet : node::NodeCluster {
  struct Sender final : member::EventSender {
    void on_done(const Error& error, std::string_view) override { EXPECT_EQ(error.text, ""); }
    void on_space() override {}
  };
  StrandedFleet(std::uint64_t seed, bool automatic)
      : NodeCluster({.seed = seed,
                     .nodes = size,
                     .backbones = true,
                     .encrypted = true,
                     .shards = seed % 2 == 0 ? 1u : 4u,
                     .log_store_bytes = 256u << 10,
                     .stats_interval = {},
                     .checked = false}) {
    for (std::size_t machine = 0; machine < 7; ++machine) {
      const bool declines = machine == 3 || machine == 4;
      node::NodeSetup setup{.options = {.zone = machine == 0 ? "y" : "z", .retry_join = {"n000"}},
                            .cell = FleetOptions{.cell = declines && !automatic ? "z-1" : "auto",
                                                 .directory = machine == 0,
                                                 .cell_size = 4}};
      setup.options.detect = "1s";
      if (declines) {
        setup.options.tags = {{bridge_tag, bridge_never}, {"svc.web", "80"}};
        setup.cell->subscriptions = {"svc.web"};
      }
      start(machine, std::move(setup));
      record(machine);
      run_for(5s);
    }
  }
  void record(std::size_t machine) {
    host(machine)->event_hook = [this, machine](const Event& event) {
      if (event.as<events::Gap>() != nullptr) received[machine].insert("gap");
      if (const auto* const user = event.as<events::User>(); user != nullptr && !user->auxiliary)
        received[machine].emplace(user->name);
      if (const auto* const query = event.as<events::Query>())
        received[machine].emplace(query->name);
    };
  }
  void send(std::size_t machine, std::string_view name, node::Scope scope, bool gossips = false) {
    host(machine)->node.submit_event({.name = name, .bypass_log = gossips}, scope,
                                     std::make_shared<Sender>());
    host(machine)->member().commands().flush();
    run_for(1s);
  }
  const std::string& cell_of(std::size_t machine) {
    return host(machine)->node.tags.get().at(cell_tag);
  }
  // Counts the changes of the observer's row of the subject to any status but alive.
  void count_departures(std::size_t observer, std::size_t subject) {
    watches.push_back(host(observer)->cell->fleet.view.members().changes().add(
        [this, name = sim::name_of(sim::node_id(subject))](const auto& change) {
          departures += change.event.name == name && change.event.status != MemberStatus::alive;
        }));
  }

  std::map<std::size_t, std::multiset<std::string>> received;
  std::vector<member::CallbackHandle> watches;
  std::size_t departures = 0;
};

TEST(StrandedMembers, MoveToAnotherCellWithoutADepartureWhenTheLastAgentLeavesOrFails) {
  using Names = std::multiset<std::string>;
  for (std::uint64_t seed = 0; seed < 12; ++seed) {
    SCOPED_TRACE(seed);
    StrandedFleet fleet(seed, true);
    ASSERT_TRUE(fleet.all_ready());
    ASSERT_EQ(fleet.cell_of(4), "z-1");
    ASSERT_NE(fleet.cell_of(5), "z-1");
    fleet.send(1, "old cell", node::Scope::cell);
    fleet.send(3, "own", node::Scope::cell);
    fleet.send(5, "new cell", node::Scope::cell);
    fleet.send(5, "new gossip", node::Scope::cell, true);
    fleet.send(3, "before", node::Scope::fleet);
    fleet.send(1, "old gossip", node::Scope::cell, true);  // later than the new cell's clock
    for (const auto& [observer, subject] : {std::pair(0, 3), {0, 4}, {3, 4}, {4, 3}})
      fleet.count_departures(observer, subject);
    for (const std::size_t agent : {1, 2})
      seed % 3 == 0 ? fleet.cut_power(agent) : void(fleet.exit(agent));
    fleet.send(0, "meanwhile", node::Scope::fleet);
    ASSERT_TRUE(fleet.host(0)->store->write({.key = "key"}));
    ASSERT_TRUE(fleet.within(seed % 3 == 0 ? 30s : 1s, [&] {
      return fleet.host(5)->mirror.living() == 4 && fleet.host(3)->ready() &&
             fleet.host(4)->ready();
    }));
    fleet.send(3, "after", node::Scope::fleet);
    fleet.send(3, "shared", node::Scope::cell);
    fleet.send(5, "shared gossip", node::Scope::cell, true);
    fleet.run_for(1min);
    fleet.watches.clear();
    fleet.start(
        4, {.options = {.tags = {{bridge_tag, bridge_never}}, .zone = "z", .retry_join = {"n000"}},
            .cell = FleetOptions{.cell = "auto"}});
    fleet.run_for(1min);

    EXPECT_EQ(fleet.departures, 0u);
    EXPECT_EQ(fleet.host(5)->mirror.size(), 4u);
    EXPECT_EQ(fleet.received[3], (Names{"old cell", "old gossip", "own", "before", "meanwhile",
                                        "after", "shared", "shared gossip"}));
    EXPECT_EQ(fleet.received[6], (Names{"new cell", "new gossip", "before", "meanwhile", "after",
                                        "shared", "shared gossip"}));
    EXPECT_EQ(node::keys_of(*fleet.host(3)), 1u);
    EXPECT_EQ(fleet.host(0)->cell->fleet.view.unreachable_cells().size(), seed % 3 == 0 ? 1u : 0u);
  }
}

TEST(StrandedMembers, NeitherDelayNorAlarmTheAgentsThatLeave) {
  for (std::uint64_t seed = 0; seed < 12; ++seed) {
    SCOPED_TRACE(seed);
    StrandedFleet fleet(seed, true);
    ASSERT_TRUE(fleet.all_ready());
    const bool together = seed % 3 == 0;
    if (!together) fleet.exit(1);
    std::size_t leaving = 0;
    for (std::size_t agent = together ? 1 : 2; agent <= 2; ++agent) {
      fleet.send(agent, "last", node::Scope::cell);
      fleet.send(agent, "last", node::Scope::fleet);
    }
    for (std::size_t agent = together ? 1 : 2; agent <= 2; ++agent) {
      fleet.watches.push_back(fleet.host(agent)->mirror.changes().add(
          [&](const auto& change) { fleet.departures += change.event.name > "n002"; }));
      ++leaving;
      fleet.begin_exit(agent, sim::Exit::leave, [&](const Error& error) {
        EXPECT_EQ(error.text, "");
        --leaving;
      });
    }
    EXPECT_TRUE(fleet.within(3s, [&] { return leaving == 0; }));
    fleet.within(1min, [&] { return leaving == 0; });
    EXPECT_EQ(fleet.departures, 0u);
  }
}

TEST(StrandedMembers, CarryNoQueryIntoTheirNewCellAndRunNoneTwice) {
  for (std::uint64_t seed = 0; seed < 4; ++seed) {
    SCOPED_TRACE(seed);
    StrandedFleet fleet(seed, true);
    ASSERT_TRUE(fleet.all_ready());
    const auto ask = [&](std::size_t machine, const std::string& name, node::Scope scope) {
      fleet.host(machine)->node.send_query({.name = name, .timeout = 1s}, scope, {},
                                           [](const Error&) {});
      fleet.host(machine)->member().commands().flush();
    };
    fleet.exit(1);
    for (int step = 0; step < 60; ++step) {
      if (step == 10) {  // the queries are still being gossiped when the members move
        ASSERT_TRUE(fleet.within(1s, [&] { return fleet.received[3].count("cell") == 10; }));
        fleet.begin_exit(2, sim::Exit::leave, [](const Error&) {});
      }
      for (const std::size_t machine : {0, 3, 5})
        ask(machine, member::format_text("fleet {} {}", machine, step), node::Scope::fleet);
      if (step < 10) ask(4, "cell", node::Scope::cell);
      fleet.run_for(20ms);
    }
    fleet.run_for(10s);
    ASSERT_EQ(fleet.cell_of(3), fleet.cell_of(5));
    for (const std::size_t machine : {0, 3, 4, 5, 6}) {
      auto& received = fleet.received[machine];
      EXPECT_EQ(received.erase("cell"), machine == 3 || machine == 4 ? 10u : 0u) << machine;
      EXPECT_GT(received.size(), 120u);
      const auto repeat = std::ranges::adjacent_find(received);
      EXPECT_TRUE(repeat == received.end()) << machine << " has run twice: " << *repeat;
    }
  }
}

TEST(StrandedMembers, ReportAQueryOfTheirCellThatTheirMoveMayHaveCutShort) {
  StrandedFleet fleet(0, true);
  ASSERT_TRUE(fleet.all_ready());
  fleet.exit(1);
  fleet.begin_exit(2, sim::Exit::leave, [](const Error&) {});
  std::set<std::string> incomplete;
  std::size_t sent = 0;
  for (; fleet.cell_of(4) == "z-1"; ++sent) {
    ASSERT_LT(sent, 500u);
    const std::string name = std::to_string(sent);
    fleet.host(4)->node.send_query({.name = name, .timeout = 1s}, node::Scope::cell,
                                   {.on_incomplete =
                                        [&, name](std::string_view cell, std::string_view) {
                                          if (cell == "z-1") incomplete.insert(name);
                                        }},
                                   [](const Error&) {});
    fleet.host(4)->member().commands().flush();
    fleet.run_for(20ms);
  }
  fleet.run_for(10s);
  EXPECT_FALSE(incomplete.empty());
  for (std::size_t query = 0; query < sent; ++query) {
    const std::string name = std::to_string(query);
    EXPECT_TRUE(fleet.received[3].contains(name) || incomplete.contains(name)) << name;
  }
}

TEST(StrandedMembers, StayInACellThatTheOperatorHasNamed) {
  StrandedFleet fleet(0, false);
  for (const std::size_t agent : {1, 2}) fleet.exit(agent);
  fleet.run_for(1min);
  EXPECT_EQ(fleet.cell_of(3), "z-1");
  EXPECT_TRUE(fleet.host(3)->node.status().not_ready.contains("can be a bridge"));
  CellList::Result cells;
  fleet.host(5)->cell->fleet.cells.fetch_counts([&](const auto& result) { cells = result; });
  fleet.run_for(5s);
  const auto stranded = std::ranges::find(cells.value(), "z-1", &CellInfo::name);
  ASSERT_NE(stranded, cells->end());
  EXPECT_EQ(stranded->summary.alive, 2u);
}

TEST(StrandedMembers, StayIfTheyWereCutOffFromAllAgents) {
  StrandedFleet fleet(0, true);
  fleet.isolate(3);
  ASSERT_TRUE(
      fleet.within(2min, [&] { return fleet.host(3)->cell->fleet.topology.lacks_bridge(); }));
  fleet.run_for(1min);
  fleet.world.links().heal_all();
  EXPECT_TRUE(fleet.all_ready());
  EXPECT_EQ(fleet.cell_of(3), "z-1");
}

TEST(StrandedMembers, HaveTheKeyOfEachInstallThatSucceedsDuringTheirMove) {
  const std::string key = "QUJDREVGR0hJSktMTU5PUA==";
  for (std::uint64_t seed = 0; seed < 16; ++seed) {
    SCOPED_TRACE(seed);
    StrandedFleet fleet(seed, true);
    if (seed % 4 < 2) {
      for (const std::size_t agent : {1, 2}) fleet.cut_power(agent);
    } else {
      fleet.exit(1);
      fleet.begin_exit(2, sim::Exit::leave, [](const Error&) {});
    }
    fleet.run_for(static_cast<int>(seed / 4) * 250ms);
    std::optional<Error> result;
    for (int attempt = 0; attempt < 3 && !(result && result->empty()); ++attempt) {
      result.reset();
      fleet.host(0)->node.request_keys(member::KeyChange::install, key,
                                       [&](const auto&, const Error& error) { result = error; });
      fleet.host(0)->member().commands().flush();
      ASSERT_TRUE(fleet.within(1min, [&] { return result.has_value(); }));
    }
    ASSERT_EQ(result->text, "");
    for (const std::size_t mover : {3, 4})
      EXPECT_EQ(fleet.host(mover)->member().keys().keyring().keys().size(), 2u);
  }
}

TEST(StrandedMembers, LeaveNoCellBehindForAPeerThatHadFailed) {
  StrandedFleet fleet(0, true);
  fleet.cut_power(4);
  fleet.run_for(10s);
  for (const std::size_t agent : {1, 2}) fleet.exit(agent);
  fleet.run_for(15s);
  EXPECT_TRUE(fleet.host(0)->cell->fleet.view.unreachable_cells().empty());
  for (const std::size_t observer : {0, 3})
    EXPECT_EQ(fleet.host(observer)->members().find("n004")->status, MemberStatus::failed);
}

TEST(StrandedMembers, LeaveNoIncidentAndNoFailedPeerOnceTheirBridgesReturn) {
  for (std::uint64_t seed = 0; seed < 8; ++seed) {
    SCOPED_TRACE(seed);
    StrandedFleet fleet(seed, true);
    std::vector<std::uint8_t> sides(2 * fleet.size);
    for (const std::size_t agent : {1, 2}) sides[agent] = sides[fleet.size + agent] = 1;
    fleet.world.links().split(0, std::move(sides));
    fleet.run_for(static_cast<int>(seed + 2) * 2s);
    fleet.world.links().heal_all();
    fleet.run_for(15s);
    ASSERT_EQ(fleet.cell_of(3), fleet.cell_of(5));
    for (const std::size_t machine : {0, 1, 3}) {
      EXPECT_EQ(fleet.host(machine)->node.incident_list.report().open.size(), 0u) << machine;
      EXPECT_FALSE(fleet.host(machine)->mirror.any_of({.statuses = {MemberStatus::failed}},
                                                      [](const auto&) { return true; }))
          << machine;
    }
  }
}

TEST(StrandedMembers, StayWithADirectoryThatDeclinesToBeABridge) {
  StrandedFleet fleet(0, true);
  fleet.start(
      7, {.options = {.tags = {{bridge_tag, bridge_never}}, .zone = "z", .retry_join = {"n000"}},
          .cell = FleetOptions{.cell = "z-1", .directory = true}});
  fleet.run_for(10s);
  for (const std::size_t agent : {1, 2}) fleet.exit(agent);
  EXPECT_TRUE(fleet.all_ready());
  EXPECT_EQ(fleet.cell_of(3), "z-1");
}

TEST(StrandedMembers, KeepTheSubscribedMembersThatHaveLeftTheirNewCell) {
  StrandedFleet fleet(0, true);
  fleet.host(6)->node.tags.generate({{"svc.web", "80"}}, [](const Error&) {});
  fleet.host(6)->member().commands().flush();
  fleet.run_for(5s);
  for (const std::size_t agent : {6, 1, 2}) fleet.exit(agent);
  fleet.run_for(20s);
  ASSERT_EQ(fleet.cell_of(3), fleet.cell_of(5));
  EXPECT_EQ(fleet.host(3)->members().find("n006").value_or(member::MemberView{}).status,
            MemberStatus::left);
}

TEST(StrandedMembers, DoNotFailWhileTheLastBridgeOfAnotherCellLeavesToo) {
  for (int step = 0; step < 16; ++step) {
    SCOPED_TRACE(step);
    StrandedFleet fleet(static_cast<std::uint64_t>(2 * step), true);
    fleet.start(7, {.options = {.zone = "z", .retry_join = {"n000"}},
                    .cell = FleetOptions{.cell = "z-99"}});
    fleet.run_for(5s);
    for (const std::size_t mover : {3, 4}) fleet.count_departures(0, mover);
    fleet.exit(1);
    fleet.begin_exit(5, sim::Exit::leave, [](const Error&) {});
    const bool own_first = step % 2 == 0;
    fleet.begin_exit(own_first ? 2 : 6, sim::Exit::leave, [](const Error&) {});
    fleet.run_for(step / 2 * 100ms);
    fleet.begin_exit(own_first ? 6 : 2, sim::Exit::leave, [](const Error&) {});
    EXPECT_TRUE(fleet.within(2s, [&] { return fleet.host(7)->mirror.living() == 3; }));
    fleet.run_for(20s);
    EXPECT_EQ(fleet.departures, 0u);
  }
}

TEST(StrandedMembers, WaitForTheNextAgentOfTheZoneIfItHasNoOtherCell) {
  StrandedFleet fleet(0, true);
  for (const std::size_t agent : {5, 6, 1, 2}) fleet.exit(agent);
  fleet.run_for(20s);
  ASSERT_FALSE(fleet.host(3)->ready());
  EXPECT_FALSE(fleet.host(3)->cell->fleet.topology.is_moving());
  fleet.start(7, {.options = {.zone = "z", .retry_join = {"n000"}},
                  .cell = FleetOptions{.cell = "auto", .cell_size = 4}});
  EXPECT_TRUE(fleet.within(10s, [&] { return fleet.host(3)->ready() && fleet.host(4)->ready(); }));
  EXPECT_EQ(fleet.cell_of(3), fleet.cell_of(7));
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
