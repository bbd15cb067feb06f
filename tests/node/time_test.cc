// Whole nodes with wrong clocks: the cluster time, and the KV store that depends on it.
#include "tests/node/node_cluster.h"

namespace starling::node {
namespace {

// Encrypted, so that members with different times cannot simply ignore each other's clocks.
struct ClockCluster : NodeCluster, private sim::Client {
  explicit ClockCluster(std::size_t machines = size, std::uint32_t shards = 1,
                        bool encrypted = true, std::size_t zones = 0)
      : NodeCluster({.nodes = machines,
                     .backbones = true,
                     .encrypted = encrypted,
                     .shards = shards,
                     .log_store_bytes = 256u << 10,
                     .zones = zones,
                     .stats_interval = {},
                     .checked = false}),
        Client(world) {}

  Duration& clock(std::size_t machine) { return world.clock_error(sim::node_id(machine)); }
  // Starts machines with these clock errors, one after the other.
  void add(const std::vector<Duration>& errors, Duration pause = 5s) {
    for (const Duration error : errors) {
      clock(started) = error;
      start(started++);
      run_for(pause);
    }
  }
  // Returns the error of a machine's cluster time.
  Duration error_at(std::size_t machine) {
    const std::uint64_t us = host(machine)->member().context().time().us;
    return std::chrono::microseconds(
        static_cast<std::int64_t>(us - sim::simulated_wall_us(nullptr, world.now())));
  }
  void expect_time(Duration error) {
    for (const sim::NodeId node : world.running_nodes()) {
      EXPECT_LT(std::chrono::abs(error_at(index_of(node)) - error), 200ms) << name_of(node);
      EXPECT_EQ(world.host(node)->mirror.living(), world.running_nodes().size()) << name_of(node);
    }
  }
  void set(std::size_t machine, std::string_view value, std::string_view key = "k") {
    ASSERT_TRUE(host(machine)->store->write({.key = key, .value = value}));
    run_for(1s);
  }
  void expect_value(std::string_view value, std::string_view key = "k") {
    for (const sim::NodeId node : world.running_nodes()) {
      const auto entry =
          world.host(node)->store->replica().map().find(key).value_or(kv::MapEntry{});
      EXPECT_EQ(entry.value, value) << name_of(node);
      EXPECT_LE(to_number(entry.timestamp), sim::simulated_wall_us(nullptr, world.now()));
    }
  }
  void heal() {
    world.links().heal_all();
    run_for(1min);
  }
  void on_event(sim::NodeId node, const Event& event) override {
    if (const auto* const row = event.as<events::Member>())
      failures += row->change == MemberEventKind::failed;
    const auto* const trace = event.as<events::Trace>();
    if (trace == nullptr || trace->number == 0) return;
    if (trace->kind == TraceKind::clock_wrong) wrong.insert(index_of(node));
    if (trace->kind == TraceKind::clock_disputed) disputed.insert(index_of(node));
    if (trace->kind == TraceKind::clock_set_back) set_back.insert(index_of(node));
  }

  using Machines = std::set<std::size_t>;
  std::size_t started = 0, failures = 0;
  Machines wrong, disputed, set_back;  // that have warned
};
using Machines = ClockCluster::Machines;

TEST(ClusterTime, OnlyTheHostWithTheWrongClockWarnsAndNoneFollowsIt) {
  for (const Duration error : {Duration(8h), Duration(-8h), Duration(10s), -sim::simulated_epoch}) {
    for (const auto& [shards, encrypted] : {std::pair{1u, true}, {2u, true}, {1u, false}}) {
      ClockCluster cluster(5, shards, encrypted);
      cluster.add({0s, 0s, 0s, 0s, error});
      cluster.expect_time(0s);
      cluster.clock(0) = error;
      cluster.run_for(5s);
      cluster.expect_time(0s);
      EXPECT_EQ(cluster.wrong, (Machines{0, 4}));
      EXPECT_EQ(cluster.disputed, Machines{});
      EXPECT_EQ(cluster.set_back, encrypted && error == 8h ? Machines{4} : Machines{});
      EXPECT_EQ(cluster.failures, 0u);
    }
  }
}

TEST(ClusterTime, WrongFounderLeadsOnlyUntilAMajorityExists) {
  for (const bool encrypted : {true, false}) {
    ClockCluster cluster(3, 1, encrypted);
    cluster.add({8h, 0s});
    cluster.expect_time(8h);
    EXPECT_EQ(cluster.disputed, (Machines{0, 1}));
    cluster.add({0s}, 10s);
    cluster.expect_time(0s);
    EXPECT_EQ(cluster.wrong, Machines{0});
    EXPECT_EQ(cluster.failures, 0u);
    EXPECT_EQ(cluster.set_back.contains(0) && cluster.set_back.contains(1), encrypted);
  }
}

TEST(ClusterTime, MemberJoinsThroughASeedThatFollowsAnotherClock) {
  ClockCluster cluster(3);
  cluster.add({0s, 8h}, 1s);
  cluster.expect_time(8h);
  cluster.add({0s}, 10s);
  cluster.expect_time(0s);
}

TEST(ClusterTime, FounderWithoutABatteryFollowsItsOnlyPeer) {
  ClockCluster cluster(2);
  cluster.add({-sim::simulated_epoch, 0s});
  cluster.expect_time(0s);
  EXPECT_EQ(cluster.wrong, Machines{0});
}

TEST(ClusterTime, FollowsClocksThatStepTogether) {
  ClockCluster cluster;
  cluster.add(std::vector<Duration>(5, 0s));
  for (const Duration error : {Duration(8h), Duration(-1h), Duration(0s)}) {
    for (std::size_t machine = 0; machine < 5; ++machine) {
      cluster.clock(machine) = error;
      cluster.run_for(300ms);
    }
    cluster.run_for(15s);
    cluster.expect_time(error);
  }
  EXPECT_EQ(cluster.failures, 0u);
}

TEST(ClusterTime, TwoClustersMergeAndTheLargerPrevails) {
  for (const std::size_t fast : {2, 3}) {
    ClockCluster cluster;
    cluster.add({0s, 0s, 0s});
    for (std::size_t machine = 3; machine < 3 + fast; ++machine) {
      cluster.clock(machine) = 8h;
      cluster.start(machine, {.options = {.retry_join = {"n003"}}});
    }
    cluster.run_for(20s);
    cluster.world.command(sim::node_id(3),
                          commands::Join{.at = cluster.world.links().endpoint(sim::node_id(0))});
    cluster.run_for(2min);
    EXPECT_EQ(cluster.failures, 0u);
    if (fast == 2) {
      cluster.expect_time(0s);
      continue;
    }
    EXPECT_EQ(cluster.host(5)->mirror.living(), 6u) << "equal halves must still form one cluster";
    EXPECT_EQ(cluster.disputed.size(), 6u);
    for (const std::size_t machine : {3, 4, 5}) cluster.clock(machine) = 0s;
    cluster.run_for(15s);
    cluster.expect_time(0s);
  }
}

TEST(ClusterTime, ZoneWithAWrongTimeServerFollowsTheOthers) {
  constexpr std::size_t machines = 45;
  ClockCluster cluster(machines, 1, true, 3);
  cluster.add(std::vector<Duration>(machines, 0s), 100ms);
  cluster.run_for(10s);
  for (std::size_t machine = 0; machine < machines; machine += 3) cluster.clock(machine) = -1h;
  cluster.run_for(30s);
  cluster.expect_time(0s);
  EXPECT_EQ(cluster.wrong.size(), machines / 3);
  EXPECT_EQ(cluster.failures, 0u);
}

TEST(ClusterTime, WriteOfAnIsolatedHostKeepsItsTruePlace) {
  for (const Duration error : {8h, -8h}) {
    ClockCluster cluster;
    cluster.add({0s, 0s, 0s}, 10s);
    cluster.isolate(2);
    cluster.run_for(1min);
    cluster.clock(2) = error;
    cluster.run_for(5s);
    cluster.set(0, "earlier", "a");
    cluster.set(2, "later", "a");
    cluster.set(2, "earlier", "b");
    cluster.set(0, "later", "b");
    cluster.heal();
    cluster.expect_value("later", "a");
    cluster.expect_value("later", "b");
  }
}

TEST(ClusterTime, PairRejoinsAfterAPartitionInWhichOneClockHasStepped) {
  for (const std::size_t machine : {0, 1}) {
    ClockCluster cluster;
    cluster.add({0s, 0s}, 10s);
    cluster.isolate(0);
    cluster.run_for(1min);
    cluster.clock(machine) = 8h;
    cluster.run_for(5s);
    cluster.heal();
    cluster.expect_time(0s);
  }
}

TEST(ClusterTime, WritesOfAFastMajorityAreCorrectedWithOrWithoutARestart) {
  for (const bool restarts : {false, true}) {
    ClockCluster cluster;
    cluster.add({8h, 8h, 8h}, 10s);
    cluster.set(0, "fast");
    cluster.run_for(5s);
    for (const std::size_t machine : {0, 1, 2}) {
      if (restarts) cluster.crash(machine);
      cluster.clock(machine) = 0s;
    }
    if (restarts) cluster.start_all();
    cluster.run_for(30s);
    cluster.expect_value("fast");
    cluster.isolate(1);
    cluster.set(2, "earlier");
    cluster.set(1, "later");
    cluster.heal();
    cluster.expect_value("later");
  }
}

TEST(ClusterTime, NewestWriteSurvivesAWrongTimeThatAnOlderCopyHasMissed) {
  for (const Duration error : {-8h, 8h}) {
    ClockCluster cluster;
    cluster.add({0s, 0s, 0s}, 10s);
    cluster.set(0, "old");
    cluster.run_for(5s);
    cluster.exit(2);
    if (error < 0s) cluster.set(0, "new");
    cluster.clock(0) = cluster.clock(1) = error;
    cluster.run_for(15s);
    if (error > 0s) {
      cluster.set(0, "new");
      cluster.run_for(5s);
      for (const std::size_t machine : {0, 1}) cluster.crash(machine);
    }
    cluster.clock(0) = cluster.clock(1) = 0s;
    for (const std::size_t machine : {0, 1}) {
      if (error > 0s) cluster.start(machine);
    }
    cluster.run_for(30s);
    cluster.start(2);
    cluster.run_for(1min);
    cluster.expect_value("new");
  }
}

TEST(ClusterTime, WriteOfASlowHostBeforeItsJoinWinsInAPairToo) {
  ClockCluster cluster;
  cluster.add({0s}, 20s);
  cluster.clock(1) = -8h;
  cluster.start(1, {});
  cluster.set(0, "earlier");
  cluster.run_for(5s);
  cluster.set(1, "later");
  cluster.world.command(sim::node_id(1),
                        commands::Join{.at = cluster.world.links().endpoint(sim::node_id(0))});
  cluster.run_for(1min);
  cluster.expect_value("later");
}

TEST(ClusterTime, ReplicaThatMissedTheCorrectionBringsNoOldValueBack) {
  ClockCluster cluster;
  cluster.add({2min, 2min, 2min}, 10s);
  cluster.set(0, "fast");
  cluster.run_for(5s);
  cluster.crash(0);
  for (const std::size_t machine : {0, 1, 2}) cluster.clock(machine) = 0s;
  cluster.run_for(40s);
  cluster.set(1, "new");
  cluster.run_for(2min);
  cluster.start(0);
  cluster.run_for(1min);
  cluster.expect_value("new");
}

TEST(ClusterTime, MistakenCorrectionIsUndoneAfterARollingRestart) {
  ClockCluster cluster;
  cluster.add({0s, 0s, 0s}, 10s);
  cluster.set(0, "old");
  cluster.exit(2);
  cluster.set(0, "new");
  cluster.clock(0) = cluster.clock(1) = -1h;
  for (const std::size_t machine : {0, 1}) {
    cluster.run_for(30s);
    cluster.exit(machine, Exit::stop);
    cluster.start(machine);
  }
  cluster.run_for(30s);
  cluster.clock(0) = cluster.clock(1) = 0s;
  cluster.run_for(30s);
  cluster.start(2);
  cluster.run_for(1min);
  cluster.expect_value("new");
}

TEST(ClusterTime, OneHostDoesNotMoveTheTimeOfAMemberWhosePeersHaveLeft) {
  ClockCluster cluster;
  cluster.add({0s, 0s, 0s}, 10s);
  for (const std::size_t machine : {1, 2}) cluster.exit(machine);
  cluster.clock(3) = cluster.clock(4) = -8h;
  cluster.start(3, {});
  cluster.start(4, {.options = {.retry_join = {"n003"}}});
  cluster.run_for(20s);
  cluster.world.links().split(0, {0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0});
  cluster.world.command(sim::node_id(3),
                        commands::Join{.at = cluster.world.links().endpoint(sim::node_id(0))});
  cluster.run_for(2s);
  EXPECT_LT(std::chrono::abs(cluster.error_at(0)), 200ms);
  EXPECT_TRUE(cluster.disputed.contains(0));
}

TEST(ClusterTime, ReplicaThatMissedWritesAndTheCorrectionBringsNoOldValueBack) {
  for (const bool restarts : {false, true}) {
    for (const bool starts_alone : {false, true}) {
      SCOPED_TRACE(testing::Message() << restarts << starts_alone);
      ClockCluster cluster;
      cluster.add({4min, 4min, 4min}, 10s);
      cluster.set(0, "old");
      cluster.run_for(5s);
      cluster.exit(2);
      for (const char* value : {"a", "b", "c"}) cluster.set(0, value);
      cluster.run_for(5s);
      for (const std::size_t machine : {0, 1, 2}) {
        if (restarts) cluster.crash(machine);
        cluster.clock(machine) = 0s;
      }
      for (const std::size_t machine : {0, 1}) {
        if (restarts) cluster.start(machine);
      }
      cluster.run_for(40s);
      cluster.set(1, "new");
      cluster.run_for(starts_alone ? 10s : 5min);
      starts_alone ? cluster.start(2, {}) : cluster.start(2);
      cluster.world.command(sim::node_id(0),
                            commands::Join{.at = cluster.world.links().endpoint(sim::node_id(2))});
      cluster.run_for(1min);
      cluster.expect_value("new");
    }
  }
}

// The cells are in the zones in turn.
struct ClockFleet : ClockCluster {
  ClockFleet(std::size_t cells, std::size_t its_cell_size, std::size_t its_zones = 1,
             std::uint32_t shards = 1)
      : ClockCluster(std::max(cells * its_cell_size, size), shards),
        machines(cells * its_cell_size),
        cell_size(its_cell_size),
        zones(its_zones) {}

  void boot(std::size_t machine) {
    const std::size_t cell = machine / cell_size;
    start(machine, {.options = {.zone = std::to_string(cell % zones), .retry_join = {"n000"}},
                    .cell = fleet::FleetOptions{.cell = std::to_string(cell)}});
  }
  void boot_all() {
    for (std::size_t machine = 0; machine < machines; ++machine) {
      boot(machine);
      run_for(250ms);
    }
    run_for(25s);
  }
  void set_clocks(std::size_t cell, Duration error) {
    for (std::size_t each = 0; each < cell_size; ++each) clock(cell * cell_size + each) = error;
  }
  void expect_confirmed(Duration error) {
    for (std::size_t machine = 0; machine < machines; ++machine) {
      EXPECT_LT(std::chrono::abs(error_at(machine) - error), 200ms) << machine;
      EXPECT_TRUE(host(machine)->member().context().time().confirmed) << machine;
    }
  }

  const std::size_t machines, cell_size, zones;
};

TEST(FleetTime, CellThatStartsWithWrongClocksFollowsTheOthers) {
  for (const auto& [cell, error] : {std::pair<std::size_t, Duration>{0, 8h}, {0, 10s}, {2, -8h}}) {
    ClockFleet cluster(3, 5, 1, cell == 0 ? 1 : 2);
    cluster.set_clocks(cell, error);
    cluster.boot_all();
    cluster.expect_confirmed(0s);
  }
}

TEST(FleetTime, StepOfACellOrAZoneMovesNoMemberAndAStepOfAllMovesAll) {
  ClockFleet cluster(6, 7, 3);
  cluster.boot_all();
  for (const std::size_t cell : {1, 4}) {
    cluster.set_clocks(cell, 8h);
    EXPECT_FALSE(cluster.within(5s, [&] { return cluster.error_at(7 * cell) > 1s; }));
    cluster.expect_confirmed(0s);
  }
  EXPECT_EQ(cluster.wrong.size(), 14u);
  for (const std::size_t cell : {0, 2, 3, 5}) cluster.set_clocks(cell, 8h);
  cluster.run_for(15s);
  cluster.expect_confirmed(8h);
}

TEST(FleetTime, BridgesWithWrongClocksDoNotMoveTheirCells) {
  ClockFleet cluster(2, 8);
  cluster.boot_all();
  for (std::size_t machine = 0; machine < cluster.machines; ++machine) {
    if (cluster.host(machine)->cell->fleet.topology.bridge_rank()) cluster.clock(machine) = 8h;
  }
  cluster.run_for(15s);
  cluster.expect_confirmed(0s);
  EXPECT_EQ(cluster.wrong.size(), 6u);
}

TEST(FleetTime, MemberThatRestartsInAnOutvotedCellNeverConfirmsItsClock) {
  ClockFleet cluster(3, 4);
  cluster.boot_all();
  cluster.set_clocks(1, -8h);
  for (const std::size_t machine : {4, 5, 6, 7}) {
    cluster.boot(machine);
    EXPECT_FALSE(cluster.within(10s, [&] {
      return cluster.host(machine)->member().context().time().confirmed &&
             cluster.error_at(machine) < -1s;
    }));
  }
  cluster.expect_confirmed(0s);
}

TEST(FleetTime, WriteOfAnIsolatedCellKeepsItsTruePlace) {
  ClockFleet cluster(3, 1);
  cluster.boot_all();
  cluster.isolate(2);
  cluster.run_for(1min);
  cluster.clock(2) = 8h;
  cluster.run_for(5s);
  cluster.set(2, "earlier");
  cluster.set(0, "later");
  cluster.heal();
  cluster.expect_confirmed(0s);
  cluster.expect_value("later");
}

TEST(FleetTime, CellWhoseClocksStepInAPartitionLeavesNoTraceAfterwards) {
  for (const Duration error : {8h, -8h}) {
    ClockFleet cluster(3, 3);
    cluster.boot_all();
    cluster.set(0, "first");
    cluster.world.links().split(0, {0, 0, 0, 0, 0, 0, 1, 1, 1, 0, 0, 0, 0, 0, 0, 1, 1, 1});
    cluster.run_for(1min);
    cluster.set_clocks(2, error);
    cluster.run_for(15s);
    cluster.set(6, "second");
    cluster.set(0, "earlier", "a");
    cluster.set(6, "later", "a");
    cluster.set(6, "earlier", "b");
    cluster.set(0, "later", "b");
    cluster.heal();
    cluster.expect_confirmed(0s);
    cluster.expect_value("second");
    cluster.expect_value("later", "a");
    cluster.expect_value("later", "b");
  }
}

TEST(FleetTime, StopOfACellsOnlyMemberReportsAWriteThatOtherCellsMayReject) {
  ClockFleet cluster(2, 1);
  cluster.boot_all();
  cluster.isolate(0);
  cluster.run_for(5s);
  cluster.clock(0) = 8h;
  cluster.run_for(2s);
  cluster.set(0, "fast");
  cluster.world.links().heal_all();
  ASSERT_TRUE(cluster.within(
      1min, [&] { return cluster.host(0)->member().context().fleet->has_remote_peers(); }));
  EXPECT_TRUE(cluster.exit(0, Exit::stop).text.contains("may be lost"));
}

TEST(StaleKvFile, KeepsTheWritesOfAPartitionThatOnlyTheOtherSideHasSurvived) {
  NodeCluster cluster;
  NodeSetup setup{.options = {.retry_join = {"n000"}}};
  setup.options.kv_tombstone_timeout = 1min;
  for (const std::size_t machine : {0, 1, 2}) cluster.start(machine, setup);
  ASSERT_TRUE(cluster.all_ready());
  ASSERT_TRUE(cluster.host(0)->store->write({.key = "deleted", .value = "v"}));
  ASSERT_TRUE(cluster.host(0)->store->write({.key = "revoked", .value = "v"}));
  cluster.run_for(3min);
  cluster.isolate(0);
  ASSERT_TRUE(cluster.host(2)->store->write({.key = "kept", .value = "v"}));
  ASSERT_TRUE(cluster.host(0)->store->write({.key = "deleted", .deletes = true}));
  cluster.run_for(3min);
  cluster.start(1, setup);
  cluster.run_for(1min);
  ASSERT_TRUE(cluster.host(2)->store->write({.key = "revoked", .deletes = true}));
  cluster.run_for(20s);
  for (const std::size_t machine : {1, 2}) cluster.crash(machine);
  cluster.world.links().heal_all();
  cluster.run_for(3min);
  cluster.start(1, setup);
  cluster.run_for(1min);
  EXPECT_TRUE(cluster.host(0)->store->replica().map().find("kept"));
  EXPECT_EQ(keys_of(*cluster.host(0)), 1U);
}

TEST(StaleKvFile, ReportsOnlyWritesThatTheStoreOfAnUnknownPeerLacks) {
  for (const bool writes : {false, true}) {
    NodeCluster cluster;
    NodeSetup setup{.options = {.retry_join = {"n000"}}};
    setup.options.kv_tombstone_timeout = 1min;
    for (const std::size_t machine : {0, 1, 2}) cluster.start(machine, setup);
    ASSERT_TRUE(cluster.all_ready());
    ASSERT_TRUE(cluster.host(0)->store->write({.key = "shared", .value = "v"}));
    cluster.run_for(1min);
    cluster.isolate(0);
    ASSERT_TRUE(!writes || cluster.host(2)->store->write({.key = "cut off", .value = "v"}));
    cluster.run_for(2min);
    for (const std::size_t machine : {1, 2}) cluster.crash(machine);
    cluster.world.links().heal_all();
    cluster.start(3, setup);
    cluster.run_for(3min);
    ASSERT_EQ(cluster.exit(0).text, "");
    setup.options.retry_join = {"n003"};
    cluster.start(1, setup);
    ASSERT_TRUE(cluster.all_ready());
    EXPECT_EQ(cluster.host(1)->logged("store lacks"), writes ? 1U : 0U);
    EXPECT_EQ(cluster.host(1)->logged("keys=1 first=\"cut off\""), writes ? 1U : 0U);
  }
}

TEST(StaleKvFile, BringsNoDeletedKeyBackAfterAnUnrelatedFailure) {
  NodeCluster cluster;
  NodeSetup setup{.options = {.retry_join = {"n000"}}};
  setup.options.kv_tombstone_timeout = 1min;
  for (const std::size_t machine : {0, 1, 2}) cluster.start(machine, setup);
  ASSERT_TRUE(cluster.all_ready());
  cluster.crash(2);
  cluster.run_for(1min);
  ASSERT_TRUE(cluster.host(0)->store->write({.key = "k", .value = "v"}));
  cluster.run_for(10s);
  cluster.crash(1);
  ASSERT_TRUE(cluster.host(0)->store->write({.key = "k", .deletes = true}));
  cluster.run_for(3min);
  cluster.start(1, setup);
  ASSERT_TRUE(cluster.all_ready());
  EXPECT_EQ(keys_of(*cluster.host(1)), 0U);
}

}  // namespace
}  // namespace starling::node
