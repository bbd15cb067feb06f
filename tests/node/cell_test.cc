#include "node/cell.h"

#include "tests/node/node_cluster.h"

namespace starling::node {
namespace {

NodeSetup in_zone(std::string zone, std::vector<std::string> seeds, bool directory = false) {
  return {.options = {.zone = std::move(zone), .retry_join = std::move(seeds)},
          .cell = fleet::FleetOptions{.cell = std::string(fleet::unassigned_cell),
                                      .directory = directory}};
}

const std::string& cell_of(const NodeHost& process) {
  return process.node.tags.get().at(fleet::cell_tag);
}

// Blocks the backbone ports between the first `east` machines and the others.
void block_backbone(NodeCluster& cluster, std::size_t east = 2) {
  const auto block = [&cluster, east](sim::NodeId from, sim::NodeId to, sim::LinkProtocol) {
    const auto is_east = [&](auto node) { return index_of(cluster.world.machine_of(node)) < east; };
    const bool crosses = to != cluster.world.machine_of(to) && is_east(from) != is_east(to);
    return crosses ? sim::LinkAction::drop : sim::LinkAction::pass;
  };
  cluster.world.links().add_rule(1, {.action = block});
}

TEST(Cell, JoinLoopRetriesUntilASeedAssignsTheCell) {
  for (const std::uint32_t shards : {1u, 4u}) {
    NodeCluster cluster(1, shards);
    const NodeHost& early = cluster.start(1, in_zone("east", {"n000"}));
    cluster.run_for(20s);
    EXPECT_EQ(early.node.status().phase, Phase::joining);
    EXPECT_GT(early.logged("no seed has assigned a cell"), 1U);
    const NodeHost& seed = cluster.start(0, in_zone("east", {"n000"}, true));
    const NodeHost& west = cluster.start(2, in_zone("west", {"n000"}));
    ASSERT_TRUE(cluster.all_ready());
    EXPECT_EQ(cell_of(early), "east-1");
    EXPECT_EQ(cell_of(west), "west-1");
    EXPECT_EQ(seed.mirror.living(), 2U);
    EXPECT_TRUE(cluster.within(10s, [&] { return seed.cell->fleet.view.members().living() == 3; }));
  }
}

TEST(Cell, StoreDoesNotLoadWhileTheOtherCellsAreUnreachable) {
  NodeCluster cluster;
  NodeHost& seed = cluster.start(0, in_zone("east", {"n000"}, true));
  ASSERT_TRUE(cluster.all_ready());
  ASSERT_TRUE(seed.store->write({.key = "key", .value = "value"}));
  std::vector<std::uint8_t> sides(2 * NodeCluster::size);
  sides[NodeCluster::size + 1] = 1;  // the backbone port
  cluster.world.links().split(0, std::move(sides));
  const NodeHost& west = cluster.start(1, in_zone("west", {"n000"}));
  EXPECT_FALSE(
      cluster.within(5min, [&] { return west.store->replica().ready() && keys_of(west) == 0; }));
  EXPECT_TRUE(west.node.status().not_ready.contains("backbone port"));
  cluster.world.links().heal_all();
  ASSERT_TRUE(cluster.all_ready());
  EXPECT_EQ(keys_of(west), 1U);
}

TEST(Cell, SeedsThatStartTogetherFormOneFleet) {
  NodeCluster cluster;
  for (std::size_t number = 0; number < 3; ++number)
    cluster.start(number, in_zone(number == 2 ? "west" : "east", {"n000", "n001", "n002"}, true));
  ASSERT_TRUE(cluster.all_ready());
  EXPECT_TRUE(cluster.within(
      10s, [&] { return cluster.host(2)->cell->fleet.view.members().living() == 3; }));
  EXPECT_NE(cell_of(*cluster.host(0)), cell_of(*cluster.host(1)));
}

TEST(Cell, SeedsThatReturnAtNewAddressesTakeNoCellOfAnotherSeed) {
  NodeCluster cluster;
  const auto start = [&](const std::vector<std::size_t>& machines, std::vector<std::string> seeds) {
    for (const std::size_t machine : machines) cluster.start(machine, in_zone("east", seeds, true));
    EXPECT_TRUE(cluster.all_ready());
    std::set<std::string> cells;
    for (const sim::NodeId node : cluster.world.running_nodes())
      cells.insert(cell_of(*cluster.world.host(node)));
    EXPECT_EQ(cells, (std::set<std::string>{"east-1", "east-2", "east-3"})) << machines.front();
  };
  start({0, 1, 2}, {"n000", "n001", "n002"});
  cluster.cut_power(0);
  start({3}, {"n001", "n002", "n003"});
  for (const std::size_t machine : {1, 3}) cluster.cut_power(machine);
  start({4, 5}, {"n002", "n004", "n005"});
}

TEST(Cell, SeedsThatAreNotDirectoriesShareACell) {
  NodeCluster cluster;
  for (std::size_t number = 0; number < 2; ++number)
    cluster.start(number, in_zone("east", {"n000", "n001"}));
  ASSERT_TRUE(cluster.all_ready());
  EXPECT_EQ(cluster.host(0)->mirror.living(), 2U);
}

TEST(Cell, ReadyNodeKnowsADirectory) {
  for (std::uint64_t seed = 0; seed < 10; ++seed) {
    NodeCluster cluster(seed);
    cluster.start(0, in_zone("east", {"n000"}, true));
    for (std::size_t number = 1; number < NodeCluster::size; ++number) {
      const NodeHost& added = cluster.start(number, in_zone("west", {"n000"}));
      ASSERT_TRUE(cluster.within(1min, [&] { return added.ready(); }));
      EXPECT_EQ(added.cell->fleet.roster.directories().size(), 1U) << seed << number;
    }
  }
}

TEST(Cell, OnlyMemberHandsItsWritesToOtherCellsOrReportsThem) {
  for (const bool outage : {false, true}) {
    NodeCluster cluster;
    const NodeHost& east = cluster.start(0, in_zone("east", {"n000"}));
    NodeHost& west = cluster.start(1, in_zone("west", {"n000"}));
    ASSERT_TRUE(cluster.all_ready());
    if (outage) cluster.isolate(1);
    ASSERT_TRUE(west.store->write({.key = "k"}));
    EXPECT_EQ(cluster.exit(1).code, outage ? ErrorCode::timeout : ErrorCode::ok);
    cluster.run_for(1s);
    EXPECT_EQ(keys_of(east), outage ? 0U : 1U);
  }
}

TEST(Cell, ClientCannotChangeTheCell) {
  NodeCluster cluster;
  NodeHost& a = cluster.start(0, in_zone("east", {"n000"}));
  ASSERT_TRUE(cluster.all_ready());
  Error result;
  a.node.tags.set({{"zone", "east"}}, [&](const Error& error) { result = error; });
  EXPECT_EQ(result.code, ErrorCode::invalid);
}

TEST(Cell, OnlyMemberReportsAWriteAfterTheOtherCellsHaveFailed) {
  for (const bool writes : {false, true}) {
    NodeCluster cluster;
    cluster.start(0, in_zone("east", {"n000"}));
    NodeHost& west = cluster.start(1, in_zone("west", {"n000"}));
    ASSERT_TRUE(cluster.all_ready());
    cluster.isolate(1);
    cluster.run_for(2min);
    ASSERT_TRUE(!writes || west.store->write({.key = "k"}));
    EXPECT_EQ(cluster.exit(1).code, writes ? ErrorCode::timeout : ErrorCode::ok);
  }
}

TEST(Cell, OnlyMemberHandsItsWritesToACellThatHasReturnedBehindABlockedBackbone) {
  NodeCluster cluster;
  cluster.start(0, in_zone("east", {"n000", "n002"}));
  NodeHost& west = cluster.start(2, in_zone("west", {"n000", "n002"}));
  ASSERT_TRUE(cluster.all_ready());
  cluster.run_for(10s);
  ASSERT_EQ(cluster.exit(0).text, "");
  block_backbone(cluster);
  ASSERT_TRUE(west.store->write({.key = "k"}));
  const NodeHost& east = cluster.start(0, in_zone("east", {"n000"}));
  cluster.run_for(20s);
  EXPECT_EQ(cluster.exit(2).text, "");
  EXPECT_EQ(keys_of(east), 1U);
}

TEST(Cell, LastMemberOfAFleetLeavesWithoutAnError) {
  NodeCluster cluster;
  cluster.start(0, in_zone("east", {"n000"}));
  NodeHost& west = cluster.start(1, in_zone("west", {"n000"}));
  ASSERT_TRUE(cluster.within(15s, [&] { return cluster.host(0)->ready() && west.ready(); }));
  EXPECT_EQ(cluster.exit(0).text, "");
  cluster.run_for(5s);
  ASSERT_TRUE(west.store->write({.key = "k"}));
  EXPECT_EQ(cluster.exit(1).text, "");
}

TEST(Cell, CellWithoutABackboneIsNotReadyUntilItHasOne) {
  NodeCluster cluster;
  cluster.start(0, in_zone("east", {"n000"}));
  cluster.world.links().split(
      0, {0, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0});  // the seed's backbone
  NodeSetup west = in_zone("west", {"n000"});
  west.kv = false;
  for (std::size_t number = 1; number < 4; ++number) cluster.start(number, west);
  EXPECT_FALSE(cluster.within(1min, [&] { return cluster.host(1)->ready(); }));
  cluster.world.links().heal_all();
  EXPECT_TRUE(cluster.all_ready());
}

TEST(Cell, CellThatLeavesDuringAnOutageReportsItsWrites) {
  for (const bool outage : {false, true}) {
    NodeCluster cluster;
    cluster.start(0, in_zone("east", {"n000"}));
    for (std::size_t machine = 1; machine < 5; ++machine)
      cluster.start(machine, in_zone("west", {"n000"}));
    ASSERT_TRUE(cluster.all_ready());
    cluster.run_for(20s);
    if (outage) cluster.isolate(0);
    std::size_t errors = 0, exits = 0;
    for (std::size_t machine = 1; machine < 5; ++machine) {
      ASSERT_TRUE(cluster.host(machine)->store->write({.key = std::to_string(machine)}));
      cluster.begin_exit(machine, Exit::leave, [&](const Error& error) {
        errors += !error.empty();
        EXPECT_TRUE(outage || error.empty()) << error.text;
        ++exits;
      });
    }
    ASSERT_TRUE(cluster.within(1min, [&] { return exits == 4; }));
    EXPECT_EQ(errors > 0, outage);
    EXPECT_EQ(keys_of(*cluster.host(0)), outage ? 0U : 4U);
  }
}

TEST(Cell, ReturningCellSoonHasTheEventsOfADepartedSender) {
  for (std::uint64_t seed = 0; seed < 20; ++seed) {
    NodeCluster cluster(seed);
    const auto start = [&](std::size_t machine) -> NodeHost& {
      return cluster.start(machine, in_zone(machine < 3 ? "east" : "west", {"n000"}));
    };
    for (std::size_t machine = 0; machine < NodeCluster::size; ++machine) start(machine);
    ASSERT_TRUE(cluster.all_ready());
    cluster.run_for(20s);
    for (std::size_t machine = 3; machine < NodeCluster::size; ++machine) cluster.exit(machine);
    cluster.host(2)->member().commands().send(commands::UserEvent{.name = "e", .fleet = true}, {});
    cluster.exit(2);
    cluster.exit(1, Exit::stop);
    start(1);
    cluster.run_for(20s);
    // Its members back off before a bridge reaches the backbone.
    block_backbone(cluster, 3);
    std::size_t delivered = 0;
    for (std::size_t machine = 3; machine < NodeCluster::size; ++machine) {
      start(machine).event_hook = [&](const Event& event) {
        delivered += event.as<events::User>() != nullptr;
      };
    }
    cluster.run_for(3s);
    cluster.world.links().heal_all();
    ASSERT_TRUE(cluster.all_ready());
    EXPECT_TRUE(cluster.within(1500ms, [&] { return delivered == 5; })) << seed;
  }
}

TEST(Cell, SecondJoinReplaysNoEventFromBeforeTheFirst) {
  NodeCluster cluster;
  const auto start = [&](std::size_t machine) -> NodeHost& {
    return cluster.start(machine, in_zone(machine < 1 ? "east" : "west", {"n000"}));
  };
  for (const std::size_t machine : {0, 1, 2}) start(machine);
  ASSERT_TRUE(cluster.all_ready());
  cluster.run_for(20s);
  cluster.cut_power(1);
  cluster.exit(2, Exit::stop);
  for (int i = 0; i < 5; ++i) {
    cluster.host(0)->member().commands().send(commands::UserEvent{.name = "e", .fleet = true}, {});
    cluster.run_for(1s);
  }
  cluster.run_for(20s);
  // The cell's clock stays low until a resumed member has repaired these events.
  const auto cut = [](sim::NodeId from, sim::NodeId to, sim::LinkProtocol) {
    return (index_of(from) % NodeCluster::size == 0) != (index_of(to) % NodeCluster::size == 0)
               ? sim::LinkAction::drop
               : sim::LinkAction::pass;
  };
  cluster.world.links().add_rule(1, {.action = cut});
  start(2);
  std::size_t delivered = 0;
  NodeHost& fresh = cluster.start(3, {.options = {.zone = "west", .retry_join = {"n002"}},
                                      .cell = fleet::FleetOptions{.cell = "west-1"}});
  fresh.event_hook = [&](const Event& event) { delivered += event.as<events::User>() != nullptr; };
  cluster.run_for(10s);
  fresh.node.join({"n002"}, false, [](auto, const Error&) {});
  cluster.run_for(1s);
  cluster.world.links().heal_all();
  cluster.run_for(1min);
  EXPECT_EQ(fresh.mirror.living(), 2U);
  EXPECT_EQ(delivered, 0U);
}

TEST(Cell, RestartedCellDoesNotWaitForASavedMemberThatIgnoresARollCall) {
  NodeCluster cluster;
  const auto start = [&](std::size_t machine) {
    cluster.start(machine, in_zone(machine < 4 ? "east" : "west", {"n000"}));
  };
  for (std::size_t machine = 0; machine < NodeCluster::size; ++machine) start(machine);
  ASSERT_TRUE(cluster.all_ready());
  cluster.run_for(20s);
  for (const std::size_t machine : {4, 5, 6, 7}) cluster.cut_power(machine);
  cluster.run_for(5s);
  for (const std::size_t machine : {4, 5, 6}) start(machine);
  const Instant started = cluster.world.now();
  ASSERT_TRUE(cluster.all_ready());
  EXPECT_LT(cluster.world.now() - started, 5s);
}

TEST(Cell, LastMemberOfAFleetIsReadyAfterARestart) {
  for (const bool crashes : {false, true}) {
    NodeCluster cluster;
    cluster.start(0, in_zone("east", {"n000"}));
    cluster.start(1, in_zone("west", {"n000"}));
    ASSERT_TRUE(cluster.all_ready());
    cluster.run_for(10s);
    crashes ? cluster.crash(1) : void(cluster.exit(1));
    cluster.run_for(10s);
    cluster.start(0, in_zone("east", {"n000"}));
    EXPECT_TRUE(cluster.all_ready()) << crashes;
  }
}

TEST(Cell, LastMemberIsReadyAfterAPowerCut) {
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    NodeCluster cluster(seed);
    cluster.start(0, in_zone("east", {"n000"}));
    cluster.start(1, in_zone(seed % 2 == 0 ? "east" : "west", {"n000"}));
    ASSERT_TRUE(cluster.all_ready());
    cluster.run_for(10s);
    cluster.exit(1);
    cluster.run_for(10s);
    cluster.cut_power(0);
    cluster.start(0, in_zone("east", {"n000"}));
    EXPECT_TRUE(cluster.all_ready()) << seed;
  }
}

TEST(Cell, CutOffCellThatLeavesInTurnDeliversOrReportsItsWrites) {
  for (std::uint64_t seed = 0; seed < 24; ++seed) {
    NodeCluster cluster(seed);
    for (std::size_t machine = 0; machine < 6; ++machine) {
      NodeSetup setup = in_zone(machine == 0 ? "east" : "west", {"n000"});
      setup.options.detect = "1s";
      cluster.start(machine, setup);
    }
    ASSERT_TRUE(cluster.all_ready());
    cluster.run_for(20s);
    cluster.isolate(0);
    cluster.world.at_instant(cluster.world.now() + 9s, [&] { cluster.world.links().heal_all(); });
    ASSERT_TRUE(cluster.host(1)->store->write({.key = "k"}));
    std::size_t errors = 0;
    for (std::size_t machine = 1; machine < 6; ++machine) {
      const bool bridge = cluster.host(machine)->cell->fleet.topology.bridge_rank().has_value();
      cluster.world.at_instant(
          cluster.world.now() + 1s + (bridge ? 0 : seed) * 100ms, [&, machine] {
            cluster.begin_exit(machine, Exit::leave,
                               [&](const Error& error) { errors += !error.empty(); });
          });
    }
    cluster.run_for(40s);
    EXPECT_TRUE(errors > 0 || keys_of(*cluster.host(0)) == 1) << seed;
  }
}

TEST(Cell, BridgesWithoutUdpAreReplacedUntilItReturns) {
  for (std::uint64_t seed = 0; seed < 4; ++seed) {
    NodeCluster cluster(seed);
    for (std::size_t machine = 0; machine < NodeCluster::size; ++machine)
      cluster.start(machine, in_zone(machine == 0 ? "east" : "west", {"n000"}));
    ASSERT_TRUE(cluster.all_ready());
    cluster.run_for(20s);
    const auto bridges = [&] {
      std::set<std::size_t> found;
      for (std::size_t machine = 1; machine < NodeCluster::size; ++machine) {
        if (cluster.host(machine)->cell->fleet.topology.backbone() != nullptr)
          found.insert(machine);
      }
      return found;
    };
    const std::set<std::size_t> first = bridges();
    cluster.world.links().add_rule(
        1, {.action = [first](sim::NodeId from, sim::NodeId to, sim::LinkProtocol protocol) {
          const bool blocked = first.contains(index_of(from)) || first.contains(index_of(to));
          return blocked && protocol == sim::LinkProtocol::udp ? sim::LinkAction::drop
                                                               : sim::LinkAction::pass;
        }});
    cluster.run_for(1min);
    ASSERT_TRUE(cluster.host(0)->store->write({.key = "k"}));
    cluster.run_for(1s);
    EXPECT_EQ(bridges().size(), 3U) << seed;
    for (const std::size_t bridge : bridges()) {
      EXPECT_FALSE(first.contains(bridge)) << seed;
      EXPECT_EQ(keys_of(*cluster.host(bridge)), 1U) << seed;
    }
    cluster.world.links().heal_all();
    EXPECT_TRUE(cluster.within(1min, [&] { return bridges() == first; })) << seed;
  }
}

TEST(Cell, ColdStartAwaitsTheKeysOfAMemberWithoutUdp) {
  for (const std::size_t holder : {0, 1, 2, 7}) {
    NodeCluster cluster(holder);
    const auto boot_all = [&] {
      for (std::size_t machine = 0; machine < NodeCluster::size; ++machine)
        cluster.start(machine, in_zone(machine < 2 ? "east" : "west", {"n000"}));
    };
    boot_all();
    ASSERT_TRUE(cluster.all_ready());
    cluster.run_for(20s);
    for (std::size_t machine = 0; machine < NodeCluster::size; ++machine) {
      if (machine != holder) cluster.crash(machine);
    }
    ASSERT_TRUE(cluster.host(holder)->store->write({.key = "k"}));
    cluster.exit(holder, Exit::stop);
    cluster.world.links().add_rule(
        1, {.action = [holder](sim::NodeId from, sim::NodeId to, sim::LinkProtocol protocol) {
          const bool blocked = index_of(from) % NodeCluster::size == holder ||
                               index_of(to) % NodeCluster::size == holder;
          return blocked && protocol == sim::LinkProtocol::udp ? sim::LinkAction::drop
                                                               : sim::LinkAction::pass;
        }});
    boot_all();
    for (int step = 0; step < 400; ++step) {
      cluster.run_for(100ms);
      for (std::size_t machine = 0; machine < NodeCluster::size; ++machine) {
        const NodeHost& host = *cluster.host(machine);
        ASSERT_TRUE(keys_of(host) == 1 || !host.ready()) << holder << machine;
      }
    }
    cluster.world.links().heal_all();
    EXPECT_TRUE(cluster.all_ready());
    for (std::size_t machine = 0; machine < NodeCluster::size; ++machine)
      EXPECT_EQ(keys_of(*cluster.host(machine)), 1U) << holder << machine;
  }
}

TEST(Cell, ColdStartAwaitsTheKeysOfACellWithoutUdp) {
  NodeCluster cluster;
  const auto boot_all = [&] {
    for (std::size_t machine = 0; machine < 4; ++machine)
      cluster.start(machine, in_zone(machine < 2 ? "east" : "west", {"n000"}));
  };
  boot_all();
  ASSERT_TRUE(cluster.all_ready());
  cluster.run_for(20s);
  for (const std::size_t machine : {0, 1, 2}) cluster.crash(machine);
  ASSERT_TRUE(cluster.host(3)->store->write({.key = "k"}));
  cluster.exit(3, Exit::stop);
  cluster.world.links().add_rule(
      1, {.action = [](sim::NodeId from, sim::NodeId to, sim::LinkProtocol protocol) {
        const bool blocked =
            index_of(from) % NodeCluster::size >= 2 || index_of(to) % NodeCluster::size >= 2;
        return blocked && protocol == sim::LinkProtocol::udp ? sim::LinkAction::drop
                                                             : sim::LinkAction::pass;
      }});
  boot_all();
  EXPECT_FALSE(cluster.within(1min, [&] {
    return std::ranges::any_of(std::array{0, 1, 2, 3},
                               [&](std::size_t machine) { return cluster.host(machine)->ready(); });
  }));
  EXPECT_GT(cluster.host(3)->logged("UDP"), 0U);
  cluster.world.links().heal_all();
  EXPECT_TRUE(cluster.all_ready());
  for (std::size_t machine = 0; machine < 4; ++machine)
    EXPECT_TRUE(cluster.within(1min, [&] { return keys_of(*cluster.host(machine)) == 1; }));
}

TEST(Cell, MembersThatAllDeclineAreNotReadyUntilABridgeStarts) {
  NodeCluster cluster;
  cluster.start(0, in_zone("east", {"n000"}));
  NodeSetup declines = in_zone("west", {"n000"});
  declines.options.tags[fleet::bridge_tag] = fleet::bridge_never;
  declines.cell->cell = "west-1";
  const NodeHost& west = cluster.start(1, declines);
  cluster.start(2, declines);
  EXPECT_FALSE(cluster.within(2min, [&] { return west.ready(); }));
  EXPECT_TRUE(west.node.status().not_ready.contains("can be a bridge"));
  cluster.start(3, in_zone("west", {"n000"}));
  EXPECT_TRUE(cluster.all_ready());
  EXPECT_EQ(west.mirror.living(), 3U);
}

TEST(Cell, OnlySeedThatReturnsAtANewAddressIsNotReadyAlone) {
  for (std::uint64_t seed = 0; seed < 4; ++seed) {
    NodeCluster cluster(seed);
    for (std::size_t machine = 0; machine < 5; ++machine)
      cluster.start(machine, in_zone(machine == 0 ? "east" : "west", {"n000"}, machine == 0));
    ASSERT_TRUE(cluster.all_ready());
    cluster.run_for(5min);
    cluster.exit(0, seed % 2 == 0 ? Exit::leave : Exit::stop);
    cluster.run_for(20s);
    cluster.world.restore(sim::node_id(0), {});
    cluster.world.move(sim::node_id(0));
    const NodeHost& moved = cluster.start(0, in_zone("east", {"n000"}, true));
    ASSERT_TRUE(cluster.all_ready());
    EXPECT_EQ(moved.members().living(), 5U) << seed;
  }
}

TEST(Cell, DirectoryThatHasWaitedAloneIsReadyOnlyWithTheRowsOfItsFleet) {
  for (const Duration delay : {10ms, 40ms, 80ms}) {
    NodeCluster cluster;
    cluster.world.links().add_rule(1, {.delay = [=](auto, auto) { return delay; }});
    cluster.start(0, in_zone("east", {"n000"}, true));
    cluster.start(1, in_zone("west", {"n000"}));
    ASSERT_TRUE(cluster.all_ready());
    cluster.run_for(1min);
    cluster.isolate(0);
    cluster.world.restore(sim::node_id(0), {});
    NodeSetup setup = in_zone("east", {"n000"}, true);
    setup.kv = false;  // loading a store would take as long as the rows
    const NodeHost& directory = cluster.start(0, setup);
    cluster.run_for(7s);
    cluster.world.links().heal(0);
    ASSERT_TRUE(cluster.all_ready());
    EXPECT_EQ(directory.members().living(), 2U) << delay / 1ms;
  }
}

// It still responds for a second after its leave.
TEST(Cell, SeedThatHasLeftIsSoughtAtItsNewAddress) {
  for (int phase = 0; phase < 6; ++phase) {
    NodeCluster cluster;
    for (std::size_t machine = 0; machine < 3; ++machine)
      cluster.start(machine, in_zone("east", {"n000"}, machine == 0));
    ASSERT_TRUE(cluster.all_ready());
    cluster.run_for(2min + phase * 170ms);
    cluster.exit(0);
    cluster.run_for(5s);
    cluster.world.move(sim::node_id(0));
    const NodeHost& moved = cluster.start(0, in_zone("east", {"n000"}, true));
    ASSERT_TRUE(cluster.all_ready());
    EXPECT_EQ(moved.members().living(), 3U) << phase;
  }
}

// On slow links, half of the backbone needs many seconds to declare the other half failed.
TEST(Cell, OnlySeedThatRestartsBehindABlockedBackboneIsNotReadyAlone) {
  NodeCluster cluster;
  cluster.world.links().add_rule(2, {.delay = [](auto, auto) { return Duration(80ms); }});
  for (std::size_t machine = 0; machine < 4; ++machine)
    cluster.start(machine, in_zone(machine < 2 ? "east" : "west", {"n000"}, machine == 0));
  ASSERT_TRUE(cluster.all_ready());
  cluster.run_for(2min);
  block_backbone(cluster);
  for (const std::size_t machine : {1, 0}) {
    cluster.crash(machine);
    cluster.world.restore(sim::node_id(machine), {});
  }
  const NodeHost& seed = cluster.start(0, in_zone("east", {"n000"}, true));
  cluster.start(1, in_zone("east", {"n000"}));
  EXPECT_FALSE(cluster.within(20s, [&] { return seed.ready() && seed.members().living() < 4; }));
  cluster.world.links().heal_all();
  ASSERT_TRUE(cluster.all_ready());
  EXPECT_EQ(seed.members().living(), 4U);
}

TEST(Cell, NewDirectoryDoesNotTrustABridgeThatHasReapedTheOtherCells) {
  NodeCluster cluster;
  const auto start = [&](std::size_t machine) -> NodeHost& {
    NodeSetup setup = in_zone(machine < 2 ? "east" : "west", {"n000"}, machine == 0);
    setup.options.reconnect_timeout = 20s;
    return cluster.start(machine, setup);
  };
  for (std::size_t machine = 0; machine < 4; ++machine) start(machine);
  ASSERT_TRUE(cluster.all_ready());
  cluster.run_for(10s);
  block_backbone(cluster);
  cluster.run_for(90s);
  cluster.crash(0);
  cluster.world.restore(sim::node_id(0), {});
  const NodeHost& seed = start(0);
  const auto serves_a_part = [&] { return seed.ready() && seed.members().living() < 4; };
  EXPECT_FALSE(cluster.within(20s, serves_a_part));
  // A call to the other cell is lost, and the own bridge responds instead.
  bool loses = true;
  const auto lose = [&](sim::NodeId from, sim::NodeId to, sim::LinkProtocol) {
    const bool crosses = from == sim::node_id(0) && index_of(cluster.world.machine_of(to)) >= 2;
    return loses && crosses ? sim::LinkAction::drop : sim::LinkAction::pass;
  };
  cluster.world.links().add_rule(2, {.action = lose});
  EXPECT_FALSE(cluster.within(2500ms, serves_a_part));
  loses = false;
  EXPECT_FALSE(cluster.within(20s, serves_a_part));
  cluster.world.links().heal_all();
  ASSERT_TRUE(cluster.all_ready());
  EXPECT_EQ(seed.members().living(), 4U);
}

// Each agent loses its rank before its start delay is over, so the backbone has no second member.
TEST(Cell, DirectoryStaysReadyWhileNewAgentsOutrankEachOther) {
  NodeCluster cluster;
  const NodeHost& directory = cluster.start(0, in_zone("east", {"n000"}, true));
  ASSERT_TRUE(cluster.all_ready());
  std::vector<std::size_t> machines{1, 2, 3, 4, 5, 6, 7};
  std::ranges::sort(machines, std::greater(),
                    [](auto machine) { return hash_name(sim::name_of(sim::node_id(machine))); });
  const auto is_unready = [&] { return !directory.ready(); };
  for (const std::size_t machine : machines) {
    cluster.start(machine, in_zone("east", {"n000"}));
    EXPECT_FALSE(cluster.within(600ms, is_unready));
  }
  EXPECT_FALSE(cluster.within(10s, is_unready));
}

TEST(Cell, OrdinaryMemberOfALeavingCellDeliversOrReportsItsEvent) {
  for (const Duration outage : {0s, 3s, 60s}) {
    NodeCluster cluster;
    for (std::size_t machine = 0; machine < 7; ++machine)
      cluster.start(machine, in_zone(machine < 3 ? "east" : "west", {"n000"}));
    ASSERT_TRUE(cluster.all_ready());
    cluster.run_for(30s);
    cluster.world.links().split(0, {1, 1, 1, 0, 0, 0, 0, 0, 1, 1, 1, 0, 0, 0, 0, 0});
    cluster.world.at_instant(cluster.world.now() + outage + 1ms,
                             [&] { cluster.world.links().heal_all(); });
    std::size_t delivered = 0;
    cluster.host(0)->event_hook = [&](const Event& event) {
      delivered += event.as<events::User>() != nullptr;
    };
    std::optional<Error> result;
    for (std::size_t machine = 3; machine < 7; ++machine) {
      NodeHost& host = *cluster.host(machine);
      const bool sends = !host.cell->fleet.topology.bridge_rank();
      if (sends) host.member().commands().send(commands::UserEvent{.name = "e", .fleet = true}, {});
      cluster.begin_exit(machine, Exit::leave, [&, sends](const Error& error) {
        if (sends) result = error;
      });
    }
    cluster.run_for(70s);
    EXPECT_EQ(result.value().code, outage < 60s ? ErrorCode::ok : ErrorCode::timeout)
        << outage / 1s;
    EXPECT_EQ(delivered, outage < 60s ? 1U : 0U) << outage / 1s;
  }
}

TEST(Cell, MembersLeaveWithoutAnErrorAfterAllTheirBridgesHaveLostPower) {
  for (const Duration delay : {0ms, 500ms, 1'000ms, 1'500ms, 3'000ms, 6'000ms, 20'000ms}) {
    for (const bool detect : {false, true}) {
      SCOPED_TRACE(testing::Message() << delay / 1ms << " ms, detect " << detect);
      NodeCluster cluster;
      for (std::size_t machine = 0; machine < NodeCluster::size; ++machine) {
        NodeSetup setup = in_zone(machine == 0 ? "east" : "west", {"n000"});
        if (detect) setup.options.tags[std::string(detect_tag)] = "1s";
        cluster.start(machine, std::move(setup));
      }
      ASSERT_TRUE(cluster.all_ready());
      cluster.run_for(30s);
      std::size_t delivered = 0;
      cluster.host(0)->event_hook = [&](const Event& event) {
        const auto* const user = event.as<events::User>();
        delivered += user != nullptr && user->name == "e";
      };
      std::vector<std::size_t> others;
      for (std::size_t machine = 1; machine < NodeCluster::size; ++machine) {
        cluster.host(machine)->cell->fleet.topology.bridge_rank() ? cluster.cut_power(machine)
                                                                  : others.push_back(machine);
      }
      cluster.run_for(delay);
      for (const std::size_t machine : others) {
        NodeHost& host = *cluster.host(machine);
        host.member().commands().send(commands::UserEvent{.name = "e", .fleet = true}, {});
        ASSERT_TRUE(host.store->write({.key = std::to_string(machine)}));
        cluster.begin_exit(machine, Exit::leave,
                           [](const Error& error) { EXPECT_EQ(error.text, ""); });
      }
      cluster.run_for(30s);
      EXPECT_EQ(cluster.world.running_nodes().size(), 1U);
      EXPECT_EQ(delivered, others.size());
      EXPECT_EQ(keys_of(*cluster.host(0)), others.size());
    }
  }
}

TEST(Cell, ExitFailsIfItsOnlyContactHasStartedAfterTheLastEvent) {
  for (const Exit how : {Exit::leave, Exit::stop}) {
    NodeCluster cluster;
    for (std::size_t machine = 0; machine < 7; ++machine)
      cluster.start(machine, in_zone(machine < 3 ? "east" : "west", {"n000", "n001", "n002"}));
    ASSERT_TRUE(cluster.all_ready());
    cluster.run_for(30s);
    std::size_t sender = 0;
    for (std::size_t machine = 3; machine < 7; ++machine) {
      if (!cluster.host(machine)->cell->fleet.topology.bridge_rank()) sender = machine;
    }
    for (std::size_t machine = 0; machine < 7; ++machine) {
      if (machine != sender) cluster.cut_power(machine);
    }
    cluster.host(sender)->member().commands().send(commands::UserEvent{.name = "e", .fleet = true},
                                                   {});
    cluster.run_for(100ms);
    for (const std::size_t machine : {0, 1}) {
      NodeSetup setup = in_zone("east", {"n000"});
      setup.cell->cell = "east-1";
      cluster.world.start(sim::node_id(machine), std::move(setup));
    }
    cluster.run_for(500ms);
    EXPECT_EQ(cluster.exit(sender, how).code, ErrorCode::timeout) << (how == Exit::leave);
  }
}

TEST(Cell, FleetOfSendersLeavesWithoutAnError) {
  NodeCluster cluster;
  for (std::size_t machine = 0; machine < NodeCluster::size; ++machine)
    cluster.start(machine, in_zone(machine < 4 ? "east" : "west", {"n000"}));
  ASSERT_TRUE(cluster.all_ready());
  cluster.run_for(30s);
  for (std::size_t machine = 0; machine < NodeCluster::size; ++machine) {
    cluster.host(machine)->member().commands().send(commands::UserEvent{.name = "e", .fleet = true},
                                                    {});
    cluster.begin_exit(machine, Exit::leave, [](const Error& error) { EXPECT_EQ(error.text, ""); });
  }
  EXPECT_TRUE(cluster.within(20s, [&] { return cluster.world.running_nodes().empty(); }));
}

TEST(Cell, MemberResumesFromAnotherCellAfterItsOwnHasRestarted) {
  for (std::size_t absent = 2; absent < 7; ++absent) {
    NodeCluster cluster(absent);
    const auto start = [&](std::size_t machine) -> NodeHost& {
      return cluster.start(machine, in_zone(machine < 2 ? "east" : "west", {"n000"}));
    };
    for (std::size_t machine = 0; machine < NodeCluster::size; ++machine) start(machine);
    ASSERT_TRUE(cluster.all_ready());
    cluster.run_for(20s);
    cluster.exit(absent, Exit::stop);
    for (const std::size_t sender : {1, 7})
      cluster.host(sender)->member().commands().send(
          commands::UserEvent{.name = "e", .fleet = true}, {});
    cluster.run_for(2s);
    for (std::size_t machine = 2; machine < NodeCluster::size; ++machine) {
      if (machine == absent) continue;
      cluster.exit(machine, Exit::stop);
      start(machine);
      ASSERT_TRUE(cluster.all_ready());
    }
    std::string delivered;
    start(absent).event_hook = [&](const Event& event) {
      if (const auto* user = event.as<events::User>()) delivered += user->name;
    };
    EXPECT_TRUE(cluster.within(10s, [&] { return delivered == "ee"; })) << absent << delivered;
  }
}

}  // namespace
}  // namespace starling::node
