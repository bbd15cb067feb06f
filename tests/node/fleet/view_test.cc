#include "node/fleet/view.h"

#include "tests/node/fleet/fixture.h"
#include "tests/node/fleet/whole_fleet.h"

namespace starling::fleet {
namespace {

TEST_F(FleetTest, SubscriberThatChangesDirectoriesReportsOnlyTheDifferences) {
  std::vector<std::string> changed;
  const auto handle = cluster.fleet_node(11).view.remote_changes.add(
      [&](const events::Member& row, MemberStatus) { changed.emplace_back(row.name); });
  cluster.power_off(10);
  set_tags(33, {});
  EXPECT_TRUE(within(20s, [&] { return status_at(11, 33) == MemberStatus::none; }));
  EXPECT_EQ(changed, std::vector(2, layout.name_of(33))) << "the update and the removal";
}

TEST_F(FleetTest, NameInTwoCellsStaysAliveWhileEitherListsItAlive) {
  const auto report = [&](std::size_t cell, MemberStatus status) {
    for (std::size_t agent = 10 * cell; agent < 10 * cell + 10; ++agent)
      cluster.host(agent).mirror.apply({.status = status, .name = "moved"});
    run_for(100ms);
    return cluster.fleet_node(0).view.members().find("moved").value().status;
  };
  // The checker knows only the agents' names.
  for (std::size_t agent = 0; agent < 40; ++agent)
    cluster.fleet_node(agent).view.remote_changes = {};
  report(1, MemberStatus::alive);
  report(2, MemberStatus::alive);
  EXPECT_EQ(report(2, MemberStatus::failed), MemberStatus::alive);
  EXPECT_EQ(report(1, MemberStatus::failed), MemberStatus::failed);
}

TEST_F(WholeFleetTest, NewSubscriberListsEarlierDeparturesWithoutEvents) {
  ASSERT_TRUE(form("Aabbbbb"));
  cut_power(2);
  exit(3);
  run_for(1min);
  boot(1);
  std::set<MemberEventKind> changes;
  const auto handle = fleet_at(1).view.members().changes().add([&](const auto& change) {
    if (change.event.change) changes.insert(*change.event.change);
  });
  run_for(20s);
  EXPECT_EQ(status_at(1, 2), MemberStatus::failed);
  EXPECT_EQ(status_at(1, 3), MemberStatus::left);
  EXPECT_TRUE(changes.contains(MemberEventKind::join));
  EXPECT_FALSE(changes.contains(MemberEventKind::failed));
  EXPECT_FALSE(changes.contains(MemberEventKind::leave));
}

TEST_F(WholeFleetTest, SubscriberReportsAMemberThatMovesToItsCell) {
  ASSERT_TRUE(form("Aaabbbb"));
  std::vector<MemberEventKind> changes;
  const auto handle = fleet_at(1).view.remote_changes.add(
      [&](const events::Member& row, MemberStatus) { changes.push_back(row.change.value()); });
  cut_power(6);
  start(7, {.options = {.node_name = "n006", .tags = {{"svc.web", "80"}}, .retry_join = {"n000"}},
            .cell = FleetOptions{.cell = "a"},
            .kv = false});
  run_for(1min);
  EXPECT_EQ(changes, std::vector{MemberEventKind::update});
}

TEST_F(WholeFleetTest, MoveIsAnUpdateIfTheDirectoryKnowsItBeforeTheSubscribersCell) {
  ASSERT_TRUE(form("Aaabbbb"));
  std::vector<MemberEventKind> changes;
  const auto handle = fleet_at(1).view.remote_changes.add(
      [&](const events::Member& row, MemberStatus) { changes.push_back(row.change.value()); });
  const auto report = [&](std::size_t machine, MemberStatus status) {
    const std::string meta = *member::metadata_of({{cell_tag, "a"}, {"svc.web", "80"}}, 5);
    events::Member row{.change = MemberEventKind::join, .status = status, .name = "n006"};
    row.endpoint = fleet_at(6).topology.options().advertise;
    row.meta = as_bytes(meta);
    row.versions = host(0)->members().find("n006")->versions;
    host(machine)->mirror.apply(row);
    run_for(100ms);
  };
  report(0, MemberStatus::alive);
  EXPECT_EQ(changes, std::vector{MemberEventKind::update});
  report(1, MemberStatus::alive);
  report(1, MemberStatus::left);
  EXPECT_EQ(status_at(1, 6), MemberStatus::left);
}

TEST_F(WholeFleetTest, ForcedLeaveInTheFormerCellReachesAMemberThatHasMoved) {
  ASSERT_TRUE(form("Aaabbbb"));
  ASSERT_EQ(exit(6).text, "");
  start(7, {.options = {.node_name = "n006", .retry_join = {"n000"}},
            .cell = FleetOptions{.cell = "a"},
            .kv = false});
  run_for(10s);
  cut_power(7);
  ASSERT_TRUE(within(1min, [&] { return status_at(0, 6) == MemberStatus::failed; }));
  host(3)->node.force_leave("n006", false, [](const Error& error) { EXPECT_EQ(error.text, ""); });
  EXPECT_TRUE(within(5s, [&] { return status_at(0, 6) == MemberStatus::left; }));
}

TEST_F(WholeFleetTest, MemberThatHasMovedAndLeftDoesNotFailWhenItsFormerCellReturns) {
  ASSERT_TRUE(form("Aaaabbb"));
  block([](std::size_t one, std::size_t other) {
    return one % size >= 4 && one % size < 7 && (other % size < 4 || other % size == 7);
  });
  cut_power(6);
  run_for(1min);
  start(7, {.options = {.node_name = "n006", .retry_join = {"n000"}},
            .cell = FleetOptions{.cell = "a"},
            .kv = false});
  ASSERT_TRUE(within(10s, [&] { return status_at(0, 6) == MemberStatus::alive; }));
  run_for(5s);
  exit(7);
  run_for(1s);
  world.links().heal_all();
  EXPECT_FALSE(within(1min, [&] { return status_at(0, 6) != MemberStatus::left; }));
  EXPECT_EQ(status_at(4, 6), MemberStatus::left);
}

TEST_F(WholeFleetTest, MemberThatHasMovedAndFailedIsStillFailedAfterARestartOfTheDirectory) {
  ASSERT_TRUE(form("Aabbbccc"));
  for (const auto& [mover, cell] : {std::pair(4, 'c'), std::pair(7, 'b')}) {
    exit(mover);
    cells[mover] = cell;
    boot(mover);
    run_for(30s);
  }
  for (const std::size_t mover : {4, 7}) crash(mover);
  run_for(30s);
  boot(0);
  run_for(30s);
  for (const std::size_t mover : {4, 7}) EXPECT_EQ(status_at(0, mover), MemberStatus::failed);
}

TEST_F(WholeFleetTest, DepartedMembersOutliveARollingRestartOfTheDirectoriesUntilTheirTimeout) {
  tombstone_timeout = 20min;
  ASSERT_TRUE(form("AaaBbbcc"));
  crash(2);
  for (const std::size_t machine : {6, 7}) exit(machine);
  run_for(5min);
  for (const std::size_t directory : {0, 3, 0}) {
    boot(directory);
    run_for(2min);
    EXPECT_EQ(status_at(directory, 2), MemberStatus::failed);
    for (const std::size_t machine : {6, 7})
      EXPECT_EQ(status_at(directory, machine), MemberStatus::left);
  }
  for (const std::size_t machine : {2, 6}) boot(machine);
  run_for(11min);
  for (const std::size_t directory : {0, 3}) {
    EXPECT_EQ(status_at(directory, 2), MemberStatus::alive);
    EXPECT_EQ(status_at(directory, 6), MemberStatus::alive);
    EXPECT_EQ(status_at(directory, 7), MemberStatus::none);
  }
}

TEST_F(WholeFleetTest, DepartedMembersOfTheirCellsOutliveARestartOfAllDirectories) {
  ASSERT_TRUE(form("AaaaBbbb"));
  cut_power(3);
  exit(7);
  run_for(1min);
  for (int restarts = 0; restarts < 2; ++restarts) {
    for (const std::size_t directory : {0, 4}) cut_power(directory);
    for (const std::size_t directory : {0, 4}) boot(directory);
    run_for(1min);
    for (const std::size_t observer : {0, 4}) {
      EXPECT_EQ(status_at(observer, 3), MemberStatus::failed) << observer;
      EXPECT_EQ(status_at(observer, 7), MemberStatus::left) << observer;
    }
  }
}

TEST_F(WholeFleetTest, MembersOfLostCellsOutliveARestartOfAllDirectoriesUntilTheirTimeout) {
  tombstone_timeout = 20min;
  has_disks = true;
  ASSERT_TRUE(form("AaaBccdd"));
  exit(2);
  cells[2] = 'c';
  boot(2);
  run_for(30s);
  for (const std::size_t machine : {2, 4, 5}) cut_power(machine);
  run_for(1min);
  for (const std::size_t machine : {6, 7}) exit(machine);
  const auto restart = [&] {
    run_for(5min);
    for (const std::size_t directory : {0, 3}) cut_power(directory);
    for (const std::size_t directory : {0, 3}) boot(directory);
    run_for(1min);
  };
  for (int restarts = 0; restarts < 2; ++restarts) {
    restart();
    for (const std::size_t observer : {0, 3}) {
      for (const std::size_t machine : {2, 4, 5})
        EXPECT_EQ(status_at(observer, machine), MemberStatus::failed) << observer << machine;
      for (const std::size_t machine : {6, 7})
        EXPECT_EQ(status_at(observer, machine), MemberStatus::left) << observer << machine;
    }
  }
  boot(6);
  run_for(10min);
  EXPECT_EQ(status_at(0, 7), MemberStatus::none);
  restart();
  EXPECT_EQ(status_at(0, 6), MemberStatus::alive);
  EXPECT_EQ(status_at(0, 7), MemberStatus::none);
}

TEST_F(WholeFleetTest, DirectoryDiscardsASavedFailureThatWasPrunedWhileItWasDown) {
  has_disks = true;
  ASSERT_TRUE(form("AaaBbb"));
  cut_power(5);
  run_for(1min);
  cut_power(0);
  run_for(1min);
  host(4)->node.force_leave("n005", true, [](const Error& error) { EXPECT_EQ(error.text, ""); });
  run_for(1min);
  boot(0);
  run_for(1min);
  EXPECT_EQ(status_at(0, 5), MemberStatus::none);
  for (const std::size_t directory : {0, 3}) cut_power(directory);
  for (const std::size_t directory : {0, 3}) boot(directory);
  run_for(1min);
  EXPECT_EQ(status_at(0, 5), MemberStatus::none);
}

TEST_F(WholeFleetTest, SubscribersFollowTheForcedLeavesOfAnOutageOfAllDirectories) {
  has_disks = true;
  ASSERT_TRUE(form("Aabbbbbb"));
  for (const std::size_t machine : {4, 5, 6}) {
    machine == 6 ? void(exit(machine)) : cut_power(machine);
    run_for(1min);
  }
  cut_power(0);
  run_for(1min);
  for (const std::string name : {"n004", "n005", "n006"})
    host(2)->node.force_leave(name, name != "n004", [](const Error& e) { EXPECT_EQ(e.text, ""); });
  std::optional<Error> unlisted;
  host(2)->node.force_leave("absent", true, [&](const Error& error) { unlisted = error; });
  run_for(1min);
  EXPECT_TRUE(unlisted.value().text.contains("no directory is alive"));
  boot(0);
  run_for(20s);
  for (const std::size_t observer : {0, 1}) {
    EXPECT_EQ(status_at(observer, 4), MemberStatus::left) << observer;
    EXPECT_EQ(status_at(observer, 5), MemberStatus::none) << observer;
    EXPECT_EQ(status_at(observer, 6), MemberStatus::none) << observer;
  }
}

// Machine 1 subscribes. Only the directory's own cell, or only another one, can relay the leaves.
TEST_F(WholeFleetTest, SubscriberTellsLeavesFromACrashInACellThatEndsWithoutDirectories) {
  for (const std::string layout : {"Aaabbbbb", "Accbbbbb"}) {
    for (std::size_t machine = 0; machine < size; ++machine) cut_power(machine);
    ASSERT_TRUE(form(layout));
    run_for(1min);
    cut_power(0);
    cut_power(3);
    for (std::size_t machine = 4; machine < size; ++machine)
      begin_exit(machine, node::Exit::leave, [](const Error&) {});
    run_for(10min);
    boot(0);
    run_for(1min);
    for (std::size_t machine = 3; machine < size; ++machine) {
      EXPECT_EQ(status_at(1, machine), machine == 3 ? MemberStatus::failed : MemberStatus::left)
          << layout << machine;
    }
    for (std::size_t machine = 3; machine < size; ++machine) boot(machine);
    run_for(20s);
    for (const std::size_t machine : {0, 3, 4, 5, 6, 7}) cut_power(machine);
    boot(0);
    run_for(1min);
    for (std::size_t machine = 3; machine < size; ++machine)
      EXPECT_EQ(status_at(1, machine), MemberStatus::failed)
          << "a later run: " << layout << machine;
  }
}

TEST_F(WholeFleetTest, DirectoryThatWasCutOffLearnsThatACellHasLeft) {
  ASSERT_TRUE(form("Accbbbbb"));
  run_for(1min);
  block([](std::size_t one, std::size_t other) { return one % size == 0 && other % size >= 3; });
  for (std::size_t machine = 3; machine < size; ++machine)
    begin_exit(machine, node::Exit::leave, [](const Error&) {});
  run_for(1min);
  for (std::size_t machine = 3; machine < size; ++machine)
    EXPECT_EQ(status_at(1, machine), MemberStatus::left) << machine;
}

TEST_F(WholeFleetTest, SubscriberFollowsTheForcedLeaveOfACellWhoseRowsNoDirectoryHas) {
  ASSERT_TRUE(form("Aaabbbbb"));
  for (const std::size_t machine : {0, 3, 4, 5, 6, 7}) cut_power(machine);
  run_for(1min);
  boot(0);
  run_for(1min);
  for (const bool prune : {false, true}) {
    std::vector<std::string> errors;
    for (const char* name : {"n003", "cell:b"}) {
      host(2)->node.force_leave(name, prune, [&](const Error& e) { errors.push_back(e.text); });
      run_for(5s);
    }
    EXPECT_EQ(errors, std::vector<std::string>(2));
    for (std::size_t machine = 3; machine < size; ++machine)
      EXPECT_EQ(status_at(1, machine), prune ? MemberStatus::none : MemberStatus::left) << machine;
  }
}

TEST_F(WholeFleetTest, SubscriberSeesTheUpdateThatDropsItsTagWithoutDirectories) {
  ASSERT_TRUE(form("Aaabbb"));
  std::vector<MemberEventKind> changes;
  const auto watch = fleet_at(1).view.remote_changes.add([&](const events::Member& row, auto) {
    if (row.name == "n005" && row.change) changes.push_back(*row.change);
  });
  cut_power(0);
  adjust = [](std::size_t machine, node::NodeSetup& setup) {
    if (machine == 5) setup.options.tags.clear();
  };
  ordinary_seed = 3;
  boot(5);
  run_for(1min);
  boot(0);
  run_for(1min);
  EXPECT_EQ(changes, (std::vector{MemberEventKind::update, MemberEventKind::reap}));
}

TEST_F(WholeFleetTest, OutdatedDirectoryThatStartsFirstNeitherLosesNorRevivesMembers) {
  has_disks = true;
  ASSERT_TRUE(form("AaaBbbcc"));
  cut_power(5);
  run_for(1min);
  cut_power(0);
  run_for(1min);
  host(4)->node.force_leave("n005", true, [](const Error& error) { EXPECT_EQ(error.text, ""); });
  for (const std::size_t machine : {6, 7}) cut_power(machine);
  run_for(1min);
  cut_power(3);
  for (const std::size_t directory : {0, 3}) {
    boot(directory);
    run_for(1min);
  }
  for (const std::size_t observer : {0, 3}) {
    EXPECT_EQ(status_at(observer, 5), MemberStatus::none) << observer;
    for (const std::size_t machine : {6, 7})
      EXPECT_EQ(status_at(observer, machine), MemberStatus::failed) << observer;
  }
}

TEST_F(WholeFleetTest, RestartedDirectoryCountsTheSavedMembersOfADeadCell) {
  has_disks = true;
  ASSERT_TRUE(form("Aaaacccc"));
  ASSERT_TRUE(exit(machines_of('c', false).front()).empty());
  for (std::size_t machine = 4; machine < 8; ++machine) cut_power(machine);
  run_for(1min);
  boot(0);
  run_for(1min);
  EXPECT_EQ(fleet_at(0).view.recount("c", {.alive = 4}).alive, 3U);
}

TEST_F(WholeFleetTest, PruneThroughADirectoryReachesTheBackboneAlthoughItsRowIsInherited) {
  ASSERT_TRUE(form("Abbbcc"));
  for (const std::size_t machine : {4, 5}) cut_power(machine);
  run_for(1min);
  boot(0);
  run_for(1min);
  for (const char* name : {"n004", "n005"})
    host(0)->node.force_leave(name, true, [](const Error&) {});
  run_for(1min);
  for (const std::size_t bridge : {0, 1, 2, 3})
    EXPECT_EQ(fleet_at(bridge).topology.cells().size(), 2U) << bridge;
}

TEST_F(WholeFleetTest, PruneOfACellThatHasLeftRemovesItsMembersAtEachDirectory) {
  ASSERT_TRUE(form("AaBbcc"));
  for (const std::size_t machine : {4, 5}) exit(machine);
  run_for(20s);
  boot(2);
  run_for(20s);
  for (const bool is_known : {true, false}) {
    std::optional<Error> result;
    host(1)->node.force_leave("cell:c", true, [&](const Error& error) { result = error; });
    run_for(10s);
    EXPECT_EQ(result.value().text.contains("unknown cell"), !is_known) << result->text;
    for (const std::size_t observer : {0, 1, 2})
      EXPECT_EQ(status_at(observer, 4), MemberStatus::none) << observer;
  }
}

TEST_F(WholeFleetTest, DirectoryRestoresOnlyTheFailuresThatNoMemberOfTheirCellHasSeen) {
  has_disks = true;
  ASSERT_TRUE(form("Abbbccc"));
  for (const std::size_t machine : {1, 2, 3, 6}) cut_power(machine);
  run_for(1min);
  for (const std::size_t machine : {1, 2}) boot(machine);
  run_for(1min);
  cut_power(0);
  host(4)->node.force_leave("n006", true, [](const Error&) {});
  run_for(1min);
  for (int restarts = 0; restarts < 2; ++restarts) {
    boot(0);
    run_for(1min);
    EXPECT_EQ(status_at(0, 3), MemberStatus::failed) << restarts;
    EXPECT_EQ(status_at(0, 6), MemberStatus::none) << restarts;
  }
}

TEST_F(WholeFleetTest, DirectoriesThatStartTogetherAgreeOnTheLatestFile) {
  has_disks = true;
  ASSERT_TRUE(form("AaaBbbcc"));
  for (const std::size_t machine : {6, 7}) cut_power(machine);
  run_for(1min);
  cut_power(0);
  run_for(1min);
  host(4)->node.force_leave("n007", true, [](const Error& error) { EXPECT_EQ(error.text, ""); });
  run_for(1min);
  for (const std::size_t directory : {0, 3}) boot(directory);
  run_for(1min);
  for (const std::size_t observer : {0, 3}) {
    EXPECT_EQ(status_at(observer, 6), MemberStatus::failed) << observer;
    EXPECT_EQ(status_at(observer, 7), MemberStatus::none) << observer;
  }
}

TEST_F(WholeFleetTest, RestartedDirectoryFindsTheOnlyMemberThatListsADeparture) {
  ASSERT_TRUE(form("Abbbbbbb"));
  const std::vector<std::size_t> others = machines_of('b', false);
  cut_power(others[0]);
  run_for(1min);
  for (std::size_t machine = 1; machine < size; ++machine) {
    if (machine == others[0] || machine == others.back()) continue;
    ASSERT_TRUE(exit(machine).empty());
    boot(machine);
    run_for(20s);
  }
  boot(0);
  run_for(1min);
  EXPECT_EQ(status_at(0, others[0]), MemberStatus::failed);
}

TEST_F(WholeFleetTest, DirectoryRepeatsAFailedCopyOfTheDepartedMembers) {
  ASSERT_TRUE(form("AaBb"));
  int calls = 0;
  const auto serve = [&](Bytes, const auto& reply) { reply->finish(++calls < 3 ? "broken" : ""); };
  const CallServer server(fleet_at(0).channels,
                          {.kind = ChannelKind::departed_rows, .handler = serve});
  boot(2);
  run_for(1min);
  EXPECT_EQ(calls, 3);
}

TEST_F(WholeFleetTest, SubscriberIsNotReadyWithPartOfItsRows) {
  ASSERT_TRUE(form("Aaabb"));
  cut_power(4);
  world.start(sim::node_id(4),
              {.options = {.retry_join = {sim::name_of(sim::node_id(0))}},
               .cell = FleetOptions{.cell = "b", .subscriptions = {"svc.web"}, .rows_max = 3},
               .kv = false});
  run_for(1min);
  EXPECT_TRUE(host(4)->node.status().not_ready.contains("directory_rows_max"))
      << host(4)->node.status().not_ready;
}

TEST_F(WholeFleetTest, SubscriberIsNotReadyWithoutItsRows) {
  ASSERT_TRUE(form("Aabbb"));
  exit(0);
  run_for(10s);
  boot(4);
  run_for(1min);
  EXPECT_TRUE(host(4)->node.status().not_ready.contains("-view all"))
      << host(4)->node.status().not_ready;
  EXPECT_TRUE(host(3)->ready());
  boot(0);
  EXPECT_TRUE(within(2min, [&] { return all_ready(); }));
}

TEST_F(FleetTest, MembersOfALostCellFailAndReturnWithEvents) {
  std::vector<MemberEventKind> changes;
  View& view = cluster.fleet_node(11).view;
  const auto handle = view.remote_changes.add([&](const events::Member& row, MemberStatus) {
    if (row.name == layout.name_of(33)) changes.push_back(row.change.value());
  });
  cut([](std::size_t one, std::size_t other) { return one >= 30 && other < 30; });
  run_for(3s);
  EXPECT_EQ(changes, std::vector{MemberEventKind::failed});
  EXPECT_FALSE(view.stale() || cluster.fleet_node(0).view.stale());
  cluster.world().links().heal_all();
  EXPECT_TRUE(within(1min, [&] { return cluster.converged(); }));
  EXPECT_EQ(changes, (std::vector{MemberEventKind::failed, MemberEventKind::join}));
}

TEST_F(FleetTest, SurvivorsOfACellWithoutBridgesStayAlive) {
  const auto bridges = in_last_cell(sim::FleetRole::bridge),
             others = in_last_cell(sim::FleetRole::ordinary);
  for (const std::size_t agent :
       {bridges[0], bridges[1], bridges[2], others[0], others[1], others[2]})
    cluster.power_off(agent);
  EXPECT_FALSE(within(1min, [&] { return status_at(0, others[3]) != MemberStatus::alive; }));
  EXPECT_EQ(status_at(0, others[0]), MemberStatus::failed);
}

TEST_F(FleetTest, BridgeThatLagsRevivesNoMemberAtADirectory) {
  const auto bridges = in_last_cell(sim::FleetRole::bridge);
  const std::size_t victim = in_last_cell(sim::FleetRole::ordinary).front();
  for (const std::size_t lagging : bridges) {
    std::size_t joins = 0;
    const auto handle =
        cluster.fleet_node(0).view.remote_changes.add([&](const events::Member& row, MemberStatus) {
          joins += row.change == MemberEventKind::join && row.name == layout.name_of(victim);
        });
    cut([=](std::size_t one, std::size_t other) {
      return one == lagging && other >= 30 && other != one;
    });
    cluster.power_off(victim);
    if (within(1500ms, [&] { return status_at(0, victim) == MemberStatus::failed; })) {
      // The directory must now use the bridge that has missed the failure.
      for (const std::size_t bridge : bridges) {
        if (bridge != lagging) cluster.power_off(bridge);
      }
      run_for(30s);
      EXPECT_EQ(joins, 0u);
      return;
    }
    cluster.world().links().heal_all();
    cluster.start(victim);
    run_for(1min);
  }
  FAIL() << "each bridge has served the directory";
}

TEST_F(FleetTest, HalfOfTheFleetRetainsTheOtherHalfForAWhile) {
  const auto retains = [&](std::size_t observer) {
    View& view = cluster.fleet_node(observer).view;
    return view.retains(view.members().row_of(layout.name_of(33)).value());
  };
  for (std::size_t agent = 20; agent < 40; ++agent) cluster.power_off(agent);
  run_for(2 * View::recovery_time);
  EXPECT_EQ(status_at(11, 33), MemberStatus::failed);
  EXPECT_TRUE(retains(10) && retains(11) && cluster.fleet_node(11).view.stale());
  run_for(View::minority_time);
  EXPECT_FALSE(retains(10) || retains(11) || cluster.fleet_node(11).view.stale());
}

TEST_F(FleetTest, SubscriberThatAllDirectoriesRefuseReportsIt) {
  for (const std::size_t directory : {0u, 10u, 20u})
    cluster.fleet_node(directory).channels.listen(ChannelKind::subscription, [](const auto&) {});
  cluster.power_off(11);
  cluster.start(11);
  EXPECT_TRUE(within(1min, [&] { return cluster.host(11).logged("No directory accepts") > 0; }));
}

TEST_F(FleetTest, ForcedLeaveAppliesToAMemberOfALostCell) {
  const std::size_t agent = in_last_cell(sim::FleetRole::ordinary).front();
  power_off_last_cell();
  run_for(5s);
  for (const bool prune : {false, true}) {
    std::optional<Error> result;
    cluster.host(5).node.force_leave(layout.name_of(agent), prune,
                                     [&](const Error& error) { result = error; });
    run_for(5s);
    EXPECT_EQ(result.value().text, "");
    for (const std::size_t directory : {0, 10, 20})
      EXPECT_EQ(status_at(directory, agent), prune ? MemberStatus::none : MemberStatus::left);
  }
}

TEST_F(WholeFleetTest, DirectoriesThatRestartInTurnInAMinorityRetainTheOtherSide) {
  ASSERT_TRUE(form("AABbbccc"));
  cut_off(2);
  run_for(1min);
  for (const std::size_t directory : {0, 1}) {
    boot(directory);
    ASSERT_TRUE(within(1min, [&] { return host(directory)->ready(); }));
    EXPECT_FALSE(within(1min, [&] { return !retains(directory, 3) || !retains(directory, 7); }));
  }
  cut_power(7);
  world.links().heal_all();
  run_for(3min);
  EXPECT_EQ(status_at(0, 3), MemberStatus::alive);
  EXPECT_FALSE(fleet_at(0).view.stale());
}

TEST_F(WholeFleetTest, SubscriberRetainsTheOtherSideIfItsDirectoryWasDownAtThePartition) {
  ASSERT_TRUE(form("Aabbcc"));
  cut_power(0);
  cut_off(2);
  run_for(1min);
  boot(0);
  run_for(1min);
  EXPECT_TRUE(fleet_at(0).view.stale());
  EXPECT_GT(host(0)->logged("lookups are stale and omit them: missing=4"), 0u);
  EXPECT_TRUE(retains(1, 4));
  run_for(View::minority_time + View::recovery_time);
  EXPECT_FALSE(fleet_at(0).view.stale() || fleet_at(1).view.stale());
}

TEST_F(WholeFleetTest, SubscriberReleasesADeadMemberThatItsRestartedDirectoryNeverLists) {
  ASSERT_TRUE(form("Aabbbcc"));
  cut_off(2);
  run_for(1min);
  cut_power(5);
  cut_power(6);
  boot(0);
  run_for(1min);
  ASSERT_TRUE(retains(1, 5));
  world.links().heal_all();
  ASSERT_TRUE(within(1min, [&] { return status_at(1, 2) == MemberStatus::alive; }));
  EXPECT_TRUE(within(View::recovery_time + 61s, [&] { return !retains(1, 5); }));
}

TEST_F(WholeFleetTest, InterruptedCopyOfACellMakesNoMajority) {
  ASSERT_TRUE(form("AAbbbbbb"));
  cut_off(2);
  run_for(1min);
  const std::string row = encode_fields(FeedRow{*host(1)->members().find("n004"), true});
  const auto serve = [&](Bytes, const std::shared_ptr<Reply>& reply) {
    reply->send(row);
    reply->finish("interrupted");
  };
  const CallServer server(fleet_at(1).channels, {.kind = ChannelKind::cell_rows, .handler = serve});
  boot(0);
  run_for(3min);
  EXPECT_TRUE(retains(0, 4));
  EXPECT_TRUE(fleet_at(0).view.partial());
}

TEST_F(WholeFleetTest, SubscriberReleasesACellThatHasLeftDuringThePartition) {
  ASSERT_TRUE(form("AaBbbbcc"));
  cut_off(2);
  run_for(1min);
  for (const std::size_t machine : {6, 7}) exit(machine);
  run_for(3min);
  ASSERT_TRUE(retains(1, 7));
  cut_power(0);
  world.links().heal_all();
  EXPECT_TRUE(within(View::recovery_time, [&] { return !retains(1, 7); }));
}

TEST_F(WholeFleetTest, CellThatFailedBeforeADirectoryStartedCountsInNoLaterMajority) {
  ASSERT_TRUE(form("Aaabbccc"));
  for (const std::size_t machine : {5, 6, 7}) cut_power(machine);
  run_for(1min);
  boot(0);
  run_for(1min);
  for (const std::size_t machine : {3, 4}) cut_power(machine);
  ASSERT_TRUE(within(1min, [&] { return status_at(0, 4) == MemberStatus::failed; }));
  EXPECT_FALSE(retains(0, 4));
}

TEST_F(WholeFleetTest, DirectoryThatLagsRevivesNoMemberAtASubscriber) {
  ASSERT_TRUE(form("AAabbb"));
  cut_power(1);
  run_for(20s);
  boot(1);
  run_for(20s);
  // The second directory misses the leave, and has yet to detect that it has lost the cell.
  for (const std::size_t machine : {1, 5})
    fleet_at(machine).channels.relays = [] { return std::vector<Endpoint>(); };
  block([](std::size_t one, std::size_t other) { return one == 1 && other >= 3 && other < size; });
  begin_exit(5, node::Exit::leave, [](const Error&) {});
  ASSERT_TRUE(within(5s, [&] { return status_at(2, 5) == MemberStatus::left; }));
  ASSERT_EQ(status_at(1, 5), MemberStatus::alive);
  cut_power(0);
  EXPECT_FALSE(within(20s, [&] { return status_at(2, 5) != MemberStatus::left; }));
  // The directory's row does not change, so the subscriber must ask for it again.
  boot(0);
  boot(5);
  run_for(10s);
  world.links().heal_all();
  EXPECT_TRUE(within(10s, [&] { return status_at(2, 5) == MemberStatus::alive; }));
}

TEST_F(WholeFleetTest, CrashOfACellDoesNotWaitForAToleratedPause) {
  ASSERT_TRUE(form("Aaabbccc"));
  for (const std::size_t machine : {5, 6, 7}) crash(machine);
  EXPECT_TRUE(within(2s, [&] { return status_at(1, 7) == MemberStatus::failed; }));
}

// The parameter is the time between both starts, in milliseconds.
struct ReplacedCellTest : WholeFleetTest, testing::WithParamInterface<int> {};

TEST_P(ReplacedCellTest, DirectoryThatStartsMeanwhileListsItsFailedMember) {
  detect = "1s";
  ASSERT_TRUE(form("ABDc"));
  crash(3);
  run_for(1s);
  adjust = [](std::size_t machine, node::NodeSetup& setup) {
    if (machine == 3) setup.options.node_name = "new";
  };
  boot(3);
  run_for(GetParam() * 1ms);
  exit(1, sim::Exit::stop);
  run_for(1s);
  boot(1);
  run_for(30s);
  EXPECT_EQ(status_at(1, 3), MemberStatus::failed);
}
INSTANTIATE_TEST_SUITE_P(Delays, ReplacedCellTest, testing::Range(0, 3200, 200));

}  // namespace
}  // namespace starling::fleet
