#include "node/fleet/table_check.h"

#include "tests/node/fleet/whole_fleet.h"

namespace starling::fleet {
namespace {

TEST_F(WholeFleetTest, NewDirectoryListsACellWithoutTheBackboneUntilItIsRemoved) {
  ASSERT_TRUE(form("Aabbcc"));
  block([](std::size_t one, std::size_t other) { return one >= size + 4 && other < size + 4; });
  run_for(1min);
  restart({0}, 1s);
  ASSERT_TRUE(host(0)->ready());
  EXPECT_EQ(fleet_at(0).topology.cells().size(), 3u);
  cut_power(4);
  cut_power(5);
  run_for(30s);
  EXPECT_EQ(status_at(0, 4), MemberStatus::failed);
  EXPECT_EQ(fleet_at(0).topology.cells().size(), 3u);
  host(2)->node.force_leave("cell:c", false, [](const Error&) {});
  run_for(1min);
  EXPECT_EQ(fleet_at(0).topology.cells().size(), 2u);
}

TEST_F(WholeFleetTest, BridgesThatRestartInTurnInAMinorityStillListTheOtherCells) {
  ASSERT_TRUE(form("AAbbcc"));
  cut_off(2);
  run_for(3min);
  for (const std::size_t machine : {0, 1}) {
    boot(machine);
    run_for(1min);
  }
  for (const std::size_t machine : {0, 1}) EXPECT_EQ(fleet_at(machine).topology.cells().size(), 3U);
  for (const char* cell : {"cell:b", "cell:c"})
    host(0)->node.force_leave(cell, false, [](const Error& error) { EXPECT_EQ(error.text, ""); });
  run_for(30s);
  for (const std::size_t machine : {0, 1}) EXPECT_EQ(fleet_at(machine).topology.cells().size(), 1U);
}

TEST_F(WholeFleetTest, InheritedCellExpiresAlthoughItsHeirsKeepRestarting) {
  reconnect_timeout = 5min;
  ASSERT_TRUE(form("AAAb"));
  cut_power(3);
  for (const std::size_t machine : {0, 1, 2}) {
    run_for(1min);
    boot(machine);
  }
  run_for(1min);
  ASSERT_EQ(fleet_at(2).topology.cells().size(), 2U);
  for (const std::size_t machine : {0, 1, 2, 0, 1}) {
    boot(machine);
    run_for(1min);
  }
  for (const std::size_t machine : {0, 1, 2})
    EXPECT_EQ(fleet_at(machine).topology.cells().size(), 1U) << machine;
}

TEST_F(WholeFleetTest, BridgeThatLagsRevivesNoMemberWithoutChannels) {
  constexpr std::size_t victim = 7;
  serf_cell = 'b';
  ASSERT_TRUE(form("Abbbaaa"));
  const auto start_victim = [&] {
    world.start(sim::node_id(victim), {.options = {.retry_join = {"n001"}}, .kv = false});
    return within(1min, [&] { return status_at(0, victim) == MemberStatus::alive; });
  };
  std::size_t joins = 0;
  const auto handle = fleet_at(0).view.remote_changes.add([&](const events::Member& row, auto) {
    joins += row.change == MemberEventKind::join && row.name == "n007";
  });
  for (const std::size_t lagging : {1, 2, 3}) {
    ASSERT_TRUE(start_victim());
    run_for(2min);
    cut_power(victim);
    block([=](std::size_t one, std::size_t other) {
      return one == lagging && other >= 1 && other <= 3;
    });
    joins = 0;
    ASSERT_TRUE(within(1min, [&] { return status_at(0, victim) == MemberStatus::failed; }));
    for (const std::size_t bridge : {1, 2, 3}) {
      if (bridge != lagging) cut_power(bridge);
    }
    run_for(1min);
    EXPECT_EQ(joins, 0u) << lagging;
    world.links().heal_all();
    for (const std::size_t bridge : {1, 2, 3}) {
      if (bridge != lagging) boot(bridge);
    }
    run_for(1min);
  }
}

TEST_F(WholeFleetTest, NewFeedRevivesAMemberThatHasReturnedWithoutUdp) {
  ASSERT_TRUE(form("Aaabbbbb"));
  std::size_t victim = 3;
  while (fleet_at(victim).topology.bridge_rank()) ++victim;
  bool cut_off = true;
  world.links().add_rule(
      100, {.action = [&](sim::NodeId from, sim::NodeId to, sim::LinkProtocol protocol) {
        return (index_of(from) == victim || index_of(to) == victim) &&
                       (cut_off || protocol == sim::LinkProtocol::udp)
                   ? sim::LinkAction::drop
                   : sim::LinkAction::pass;
      }});
  ASSERT_TRUE(within(1min, [&] { return status_at(0, victim) == MemberStatus::failed; }));
  run_for(10s);
  block([](std::size_t one, std::size_t other) { return one == 0 && other >= 1 && other < size; });
  run_for(1s);
  cut_off = false;
  run_for(2min);
  ASSERT_EQ(status_at(0, victim), MemberStatus::failed);
  world.links().heal(rules);
  EXPECT_TRUE(within(20s, [&] { return status_at(0, victim) == MemberStatus::alive; }));
}

TEST_F(WholeFleetTest, RestartedBridgesExportTheirWholeCell) {
  ASSERT_TRUE(form("Abbbbbbb"));
  std::set<std::size_t> bridges;
  for (std::size_t machine = 1; machine < size; ++machine) {
    if (fleet_at(machine).topology.bridge_rank()) bridges.insert(machine);
  }
  for (const Duration downtime : {0s, 2s, 5s}) {
    block([bridges](std::size_t one, std::size_t other) {
      return bridges.contains(one) && !bridges.contains(other) && other > 0 && other < size;
    });
    world.at_instant(world.now() + downtime + 3s, [this] { world.links().heal_all(); });
    restart(bridges, downtime);
    ASSERT_TRUE(all_ready());
  }
}

TEST_F(WholeFleetTest, RestartedSeedsWaitForTheFleet) {
  ASSERT_TRUE(form("ABCddddd"));
  for (const Duration downtime : {0s, 2s, 20s}) {
    restart({0, 1, 2}, downtime);
    ASSERT_TRUE(all_ready());
  }
  block([](std::size_t one, std::size_t other) { return one >= size + 3 && other < size + 3; });
  restart({0, 1, 2}, 5s);
  world.links().heal_all();
  EXPECT_TRUE(all_ready());
}

TEST_F(WholeFleetTest, NewDirectoryInTheMinorityOfItsCellIsNotReady) {
  ASSERT_TRUE(form("ABbbbbb"));
  block([](std::size_t one, std::size_t other) {
    return (one == 1 || one == 7) && other > 1 && other < 7;
  });
  run_for(90s);
  cells += 'B';
  boot(7);
  EXPECT_FALSE(within(1min, [&] { return host(7)->ready(); }));
  world.links().heal_all();
  EXPECT_TRUE(all_ready());
}

TEST_F(WholeFleetTest, SeedsThatEachFoundABackboneAreNotBothReadyUntilTheyMerge) {
  cells = "AB";
  for (Duration stagger{}; stagger < 1s; stagger += 50ms) {
    SCOPED_TRACE(stagger / 1ms);
    cut_power(1);
    block([](std::size_t one, std::size_t other) { return one == size && other == size + 1; });
    boot(0);
    run_for(stagger);
    boot(1);
    run_for(8s);
    EXPECT_FALSE(all_ready());
    world.links().heal_all();
    run_for(20s);
    EXPECT_TRUE(all_ready());
    EXPECT_EQ(status_at(0, 1), MemberStatus::alive);
  }
}

TEST_F(WholeFleetTest, DirectoryWithoutItsCellAndTheBackboneFailsNoLiveMember) {
  ASSERT_TRUE(form("Aaaabb"));
  View& view = fleet_at(4).view;
  const auto changes = view.remote_changes.add([](const events::Member& row, MemberStatus) {
    EXPECT_TRUE(row.name == "n000" || row.status == MemberStatus::alive) << row.name;
  });
  block([](std::size_t one, std::size_t) { return one == size; });
  run_for(90s);
  block([](std::size_t one, std::size_t other) { return one == 0 && other > 0 && other < 4; });
  run_for(90s);
  EXPECT_TRUE(fleet_at(0).majority.yields());
  EXPECT_TRUE(view.stale());
  world.links().heal_all();
  EXPECT_TRUE(within(2min, [&] { return !view.stale() && view.members().living() == 6; }));
}

TEST_F(WholeFleetTest, DirectoryWithoutTheBackboneExportsItsDeadCellAsRetained) {
  ASSERT_TRUE(form("Aaaabb"));
  block([](std::size_t one, std::size_t) { return one == size; });
  run_for(90s);
  for (const std::size_t machine : {1, 2, 3}) cut_power(machine);
  run_for(90s);
  View& view = fleet_at(4).view;
  for (const char* name : {"n001", "n002", "n003"})
    EXPECT_TRUE(view.retains(view.members().row_of(name).value())) << name;
  world.links().heal_all();
  for (const std::size_t machine : {1, 2, 3}) boot(machine);
  EXPECT_TRUE(within(2min, [&] { return !view.stale() && view.members().living() == 6; }));
}

TEST_F(WholeFleetTest, NewCellIsListedAsFastAsANewMember) {
  ASSERT_TRUE(form("Aabb"));
  cells += 'c';
  boot(4);
  run_for(500ms);
  for (std::size_t machine = 0; machine < 4; ++machine)
    EXPECT_EQ(fleet_at(machine).topology.cells().size(), 3u);
}

TEST_F(WholeFleetTest, OnlyMemberOfACellIsListedOnceItIsReadyAfterALeave) {
  ASSERT_TRUE(form("Aabbc"));
  for (Duration downtime{}; downtime < 3s; downtime += 300ms) {
    ASSERT_TRUE(exit(4).empty());
    run_for(downtime);
    boot(4);
    ASSERT_TRUE(all_ready());
    const Instant t0 = world.now();
    within(5s, [&] { return status_at(0, 4) == MemberStatus::alive; });
    EXPECT_LT((world.now() - t0) / 1ms, 100) << downtime / 1ms;
    run_for(500ms);
  }
}

TEST_F(WholeFleetTest, NewMemberKeepsTheFleetIfItsOnlyContactFails) {
  cells = "Aabbcc";
  subscribes = false;
  for (Duration lifetime = 100ms; lifetime < 5s; lifetime += 400ms) {
    SCOPED_TRACE(lifetime / 1ms);
    for (std::size_t machine = 0; machine < cells.size(); ++machine) cut_power(machine);
    boot(0);
    ASSERT_TRUE(all_ready());
    boot(1);
    run_for(200ms);
    for (std::size_t machine = 2; machine < cells.size(); ++machine) boot(machine);
    ASSERT_TRUE(all_ready());
    run_for(lifetime);
    crash(0);
    run_for(20s);
    EXPECT_EQ(fleet_at(1).topology.cells().size(), 3u);
  }
}

TEST_F(WholeFleetTest, FailedCellIsRemovedAlthoughOnlyOneBridgeHasSeenItFail) {
  for (const std::size_t oldest : {0, 1, 2}) {
    for (std::size_t machine = 0; machine < 4; ++machine) cut_power(machine);
    ASSERT_TRUE(form("AAAb"));
    cut_power(3);
    run_for(2min);
    for (const std::size_t step : {1, 2}) boot((oldest + step) % 3);
    run_for(1min);
    ASSERT_EQ(fleet_at(oldest).topology.cells().size(), 2U);
    host(oldest)->node.force_leave("cell:b", false, [](const Error&) {});
    run_for(20s);
    for (const std::size_t machine : {0, 1, 2})
      EXPECT_EQ(fleet_at(machine).topology.cells().size(), 1U) << oldest << machine;
  }
}

TEST_F(WholeFleetTest, MembersThatANewServerDoesNotKnowFailBeforeTheyAreReaped) {
  reconnect_timeout = 5min;
  for (const std::size_t restarted : {0, 4}) {
    for (std::size_t machine = 0; machine < 7; ++machine) cut_power(machine);
    ASSERT_TRUE(form("Abbbccc"));
    std::vector<MemberEventKind> changes;
    const auto handle =
        fleet_at(1).view.remote_changes.add([&](const events::Member& row, MemberStatus) {
          if (row.name == "n005" && row.change) changes.push_back(*row.change);
        });
    for (const std::size_t machine : {4, 5, 6}) cut_power(machine);
    boot(restarted);
    run_for(4min);
    EXPECT_EQ(changes, std::vector{MemberEventKind::failed}) << restarted;
    run_for(4min);
    EXPECT_EQ(changes, (std::vector{MemberEventKind::failed, MemberEventKind::reap})) << restarted;
  }
}

TEST_F(WholeFleetTest, MembersOfACellThatHasLeftAreReapedAfterTheTombstoneTimeout) {
  tombstone_timeout = 5min;
  ASSERT_TRUE(form("Aabb"));
  for (const std::size_t machine : {2, 3}) ASSERT_TRUE(exit(machine).empty());
  run_for(4min);
  for (const std::size_t observer : {0, 1}) EXPECT_EQ(status_at(observer, 3), MemberStatus::left);
  run_for(90s);
  for (const std::size_t observer : {0, 1}) EXPECT_EQ(status_at(observer, 3), MemberStatus::none);
}

TEST_F(WholeFleetTest, PrunedCellLeavesNoRows) {
  ASSERT_TRUE(form("Aaabb"));
  for (const std::size_t machine : {3, 4}) cut_power(machine);
  run_for(30s);
  host(1)->node.force_leave("cell:b", true, [](const Error& error) { EXPECT_EQ(error.text, ""); });
  run_for(5s);
  for (const std::size_t observer : {0, 1}) EXPECT_EQ(host(observer)->members().size(), 3u);
}

TEST_F(WholeFleetTest, FullDirectoryReapsACellThatHasLeft) {
  start(0, {.cell = FleetOptions{.cell = "a", .directory = true, .rows_max = 3}, .kv = false});
  cells = "Abbcc";
  for (const std::size_t machine : {1, 2}) boot(machine);
  run_for(30s);
  for (const std::size_t machine : {1, 2}) ASSERT_TRUE(exit(machine).empty());
  for (const std::size_t machine : {3, 4}) boot(machine);
  run_for(90s);
  EXPECT_EQ(host(0)->members().living(), 3u);
  EXPECT_TRUE(fleet_at(0).view.complete());
}

// A member of cell b fails, and its bridges restart. Directory 1 restarts too, and cannot copy
// the row, so that only directory 0, the subscriber 2 and one member of the cell still list it.
struct ForgottenFailureTest : WholeFleetTest {
  void SetUp() override {
    ASSERT_TRUE(form("ACabbbbb"));
    std::vector<std::size_t> bridges, others;
    for (std::size_t machine = 3; machine < size; ++machine)
      (fleet_at(machine).topology.bridge_rank() ? bridges : others).push_back(machine);
    victim = others[0];
    witness = others[1];
    cut_power(victim);
    run_for(30s);
    for (const std::size_t machine : bridges) replace(machine);
    fleet_at(0).channels.listen(ChannelKind::departed_rows, [](const auto&) {});
    fleet_at(witness).channels.listen(ChannelKind::departed_peers, [](const auto&) {});
    replace(1);
    run_for(3min);
    ASSERT_EQ(status_at(1, victim), MemberStatus::none);
    expect_status({0, 2, witness}, MemberStatus::failed);
  }
  void replace(std::size_t machine) {
    ASSERT_TRUE(exit(machine).empty());
    boot(machine);
    run_for(20s);
  }
  void force_leave(std::size_t client, bool prune) {
    host(client)->node.force_leave(sim::name_of(sim::node_id(victim)), prune,
                                   [](const Error& error) { EXPECT_EQ(error.text, ""); });
    run_for(5s);
  }
  void expect_status(std::initializer_list<std::size_t> observers, MemberStatus status) {
    for (const std::size_t observer : observers)
      EXPECT_EQ(status_at(observer, victim), status) << observer;
  }

  std::size_t victim = 0, witness = 0;
};

TEST_F(ForgottenFailureTest, ForcedLeaveInAnotherCellReachesAllObservers) {
  force_leave(1, false);
  expect_status({0, 2, witness}, MemberStatus::left);
}

TEST_F(ForgottenFailureTest, SubscriberDropsTheMemberIfItReturnsWithoutItsTag) {
  replace(0);
  run_for(3min);
  start(victim,
        {.options = {.retry_join = {"n000"}}, .cell = FleetOptions{.cell = "b"}, .kv = false});
  run_for(90s);
  expect_status({2}, MemberStatus::none);
}

TEST_F(ForgottenFailureTest, ForcedLeaveInItsCellReachesAllObservers) {
  force_leave(witness, false);
  expect_status({0, 2, witness}, MemberStatus::left);
}

TEST_F(ForgottenFailureTest, ForcedLeaveReachesSubscribersAfterAllDirectoriesHaveRestarted) {
  replace(0);
  run_for(3min);
  expect_status({2}, MemberStatus::failed);
  EXPECT_TRUE(fleet_at(2).view.remembers(sim::name_of(sim::node_id(victim))));
  force_leave(1, false);
  expect_status({2}, MemberStatus::left);
  force_leave(1, true);
  expect_status({2}, MemberStatus::none);
}

TEST_F(WholeFleetTest, SubscriberRetainsItsRowsWhileItsDirectoryRestartsInAMinority) {
  ASSERT_TRUE(form("Aabbcc"));
  cut_off(2);
  run_for(2min);
  boot(0);
  run_for(3min);
  View& view = fleet_at(1).view;
  EXPECT_TRUE(view.retains(view.members().row_of("n004").value()));
  run_for(View::minority_time);
  EXPECT_FALSE(view.stale());
}

TEST_F(WholeFleetTest, CellsThatFailInTurnDoNotBlockTheUseOfAKey) {
  ASSERT_TRUE(form("Aaabbcc"));
  for (const std::size_t machine : {3, 5}) {
    cut_power(machine);
    cut_power(machine + 1);
    run_for(1min);
  }
  std::uint64_t responses = 0;
  host(1)->node.request_keys(member::KeyChange::use,
                             "MDEyMzQ1Njc4OWFiY2RlZg==", [&](const auto& outcome, const Error&) {
                               responses = outcome.num_resp;
                             });
  EXPECT_TRUE(within(1min, [&] { return responses == 3; }));
}

TEST_F(WholeFleetTest, HalfOfTheFleetThatFailsAtOnceDoesNotBlockTheUseOfAKey) {
  ASSERT_TRUE(form("Aaabbb"));
  for (const std::size_t machine : {3, 4, 5}) cut_power(machine);
  run_for(1min);
  std::uint64_t responses = 0;
  host(1)->node.request_keys(member::KeyChange::use,
                             "MDEyMzQ1Njc4OWFiY2RlZg==", [&](const auto& outcome, const Error&) {
                               responses = outcome.num_resp;
                             });
  EXPECT_TRUE(within(1min, [&] { return responses == 3; }));
}

TEST_F(WholeFleetTest, BridgesThatRestartInANewMinorityWaitForTheVerdictsWithFewJoins) {
  detect = "1s";
  ASSERT_TRUE(form("AbbCccdd"));
  cut_off(3);
  run_for(4s);
  boot(1);
  boot(2);
  const std::uint64_t streams = world.report()[sim::Count::streams_opened];
  run_for(Topology::start_delay + 1s);
  const member::MembersMirror& table = fleet_at(0).topology.backbone()->mirror();
  ASSERT_GT(table.living(), 3u);
  EXPECT_FALSE(fleet_at(1).topology.connected());
  ASSERT_TRUE(within(1min, [&] { return table.living() == 3; }));
  EXPECT_TRUE(within(2s, [this] { return fleet_at(1).topology.connected(); }));
  EXPECT_LT(world.report()[sim::Count::streams_opened] - streams, 100u);
}

TEST_F(WholeFleetTest, ForcedLeaveReachesTheCellOfItsMemberAfterAPartition) {
  detect = "1s";
  ASSERT_TRUE(form("aaaaaBbb"));
  for (const std::size_t victim : {4uz, 3uz}) {
    const bool prune = victim == 3;
    cut_power(victim);
    run_for(10s);
    cut_off(5);
    run_for(1min);
    std::optional<Error> result;
    host(6)->node.force_leave(sim::name_of(sim::node_id(victim)), prune,
                              [&](const Error& error) { result = error; });
    run_for(2min);
    ASSERT_TRUE(result && result->empty());
    world.links().heal_all();
    run_for(1min);
    for (const std::size_t observer : {0, 1, 5, 6})
      EXPECT_EQ(status_at(observer, victim), prune ? MemberStatus::none : MemberStatus::left)
          << observer;
  }
}

TEST_F(WholeFleetTest, ForcedLeaveDuringAPartitionOutlivesARollingRestartOfTheDirectories) {
  detect = "1s";
  ASSERT_TRUE(form("aaaaaBBb"));
  for (const std::size_t victim : {3, 4}) cut_power(victim);
  run_for(10s);
  cut_off(5);
  run_for(1min);
  for (const bool prune : {false, true}) {
    host(7)->node.force_leave(prune ? "n003" : "n004", prune,
                              [](const Error& error) { EXPECT_EQ(error.text, ""); });
    run_for(1min);
  }
  for (const std::size_t directory : {5, 6}) {
    boot(directory);
    run_for(1min);
  }
  world.links().heal_all();
  run_for(1min);
  for (const std::size_t observer : {0, 1, 5, 6}) {
    EXPECT_EQ(status_at(observer, 3), MemberStatus::none) << observer;
    EXPECT_EQ(status_at(observer, 4), MemberStatus::left) << observer;
  }
}

TEST_F(WholeFleetTest, MemberThatRestartsDuringItsLeaveIsAliveOnTheBackbone) {
  ASSERT_TRUE(form("ABC"));
  const auto status = [this] {
    return fleet_at(0).topology.backbone()->mirror().find("n001")->status;
  };
  begin_exit(1, sim::Exit::leave, [](const Error&) {});
  ASSERT_TRUE(world.run_until(world.now() + 5s, [&] { return status() == MemberStatus::leaving; }));
  boot(1);
  EXPECT_TRUE(within(5s, [&] { return status() == MemberStatus::alive; }));
}

TEST_F(WholeFleetTest, BridgesThatHaveNeverReachedAnotherCellAreReplaced) {
  std::vector<std::size_t> ranked{1, 2, 3, 4, 5, 6, 7};
  std::ranges::sort(ranked, {}, [](std::size_t machine) {
    return hash_name(sim::name_of(sim::node_id(machine)));
  });
  ordinary_seed = ranked.back();
  ranked.resize(Topology::bridges_per_cell);
  block([=](std::size_t one, std::size_t other) {
    return one % size == 0 && std::ranges::count(ranked, other % size) > 0;
  });
  form("Abbbbbbb");
  run_for(30s);
  EXPECT_TRUE(all_ready());
  for (std::size_t machine = 1; machine < cells.size(); ++machine)
    EXPECT_EQ(status_at(0, machine), MemberStatus::alive) << machine;
  for (const std::size_t machine : ranked) EXPECT_FALSE(fleet_at(machine).topology.bridge_rank());
}

}  // namespace
}  // namespace starling::fleet
