#include "node/fleet/incident_exchange.h"

#include "tests/node/fleet/whole_fleet.h"
#include "tests/node/incidents/site.h"
#include "tests/support/field_table.h"

namespace starling::fleet {
namespace {

using incidents::Titles;

struct IncidentExchangeTest : WholeFleetTest {
  using WholeFleetTest::WholeFleetTest;

  incidents::Report report_at(std::size_t machine) {
    std::optional<incidents::Report> result;
    host(machine)->node.report_incidents([&](incidents::Report report) { result = report; });
    within(5s, [&] { return result.has_value(); });
    return result.value();
  }
  Titles open_at(std::size_t machine) { return titles_of(report_at(machine).open); }
};

TEST_F(IncidentExchangeTest, EveryMemberListsAFailedHostOnceUntilItReturns) {
  ASSERT_TRUE(form("Aaaaabbb"));
  for (const std::size_t victim : {5, 6, 7}) {
    cut_power(victim);
    run_for(2min);
    for (const sim::NodeId node : world.running_nodes()) {
      const incidents::Report report = report_at(index_of(node));
      ASSERT_EQ(titles_of(report.open), Titles{"host-down " + sim::name_of(sim::node_id(victim))});
      EXPECT_EQ(report.open[0].affected, 1u);
      EXPECT_EQ(report.failures.size(), victim - 4);
    }
    boot(victim);
    run_for(10s);
    EXPECT_EQ(open_at(1), Titles{});
  }
}

TEST_F(IncidentExchangeTest, SurvivorsOfACellAreNotIsolatedOnceTheFleetConfirmsTheFailures) {
  for (const char* const layout : {"Aaaaabbb", "bbbbAaaa", "bbbbbaaA"}) {
    for (std::size_t machine = 0; machine < size; ++machine) cut_power(machine);
    subscribes = false;
    ASSERT_TRUE(form(layout));
    // The victims are in the cell of the last machine, which survives.
    std::size_t victims = 0;
    for (std::size_t machine = 6; victims < 2; --machine, ++victims) cut_power(machine);
    run_for(2min);
    for (const sim::NodeId node : world.running_nodes()) {
      for (const std::string& title : open_at(index_of(node)))
        EXPECT_TRUE(title.starts_with("host-down")) << layout << ": " << title;
    }
  }
}

TEST_F(IncidentExchangeTest, MemberThatReturnsInAnotherCellIsNotDown) {
  ASSERT_TRUE(form("Aaaabbbb"));
  for (const auto& [mover, downtime] : {std::pair(7, 60s), std::pair(3, 60s), std::pair(6, 0s)}) {
    cut_power(mover);
    run_for(downtime);
    cells[mover] = cells[mover] == 'a' ? 'b' : 'a';
    boot(mover);
    run_for(1min);
    for (std::size_t machine = 0; machine < size; ++machine) {
      EXPECT_EQ(open_at(machine), Titles{}) << mover << " at " << machine;
      EXPECT_EQ(status_at(machine, mover), MemberStatus::alive) << mover << " at " << machine;
    }
  }
}

TEST_F(IncidentExchangeTest, BothSidesNameACellThatIsCutOff) {
  ASSERT_TRUE(form("Aaabbbcc"));
  cut_off(6);
  run_for(6s);
  EXPECT_EQ(open_at(4), Titles{"cell-down c"});
  run_for(2min);
  EXPECT_EQ(open_at(7), (Titles{"isolated n007", "cut-off c"}));
  EXPECT_TRUE(report_at(7).incomplete.starts_with("no directory responds"));
  world.links().heal_all();
  run_for(1min);
  for (const std::size_t machine : {0, 4, 7}) EXPECT_EQ(open_at(machine), Titles{});
}

TEST(IncidentMessages, AreDocumented) {
  EXPECT_EQ(
      (test::missing_field_table<incidents::SharedPaths, incidents::SharedPath, CellIncidents,
                                 incidents::Report, incidents::Incident, incidents::Failure>()),
      "");
}

TEST_F(IncidentExchangeTest, LossOfHalfACellIsListedInOtherCells) {
  subscribes = false;
  ASSERT_TRUE(form("Aaabb"));
  // The survivor remains isolated while no directory tells it of the fleet's verdict.
  for (const ChannelKind kind : {ChannelKind::confirmed_failures, ChannelKind::fleet_vote})
    fleet_at(0).channels.listen(kind, [](const auto&) {});
  cut_power(4);
  run_for(2min);
  EXPECT_EQ(open_at(1), Titles{"cell-split b"});
}

TEST_F(IncidentExchangeTest, CellThatLeavesAfterACrashIsNotDown) {
  ASSERT_TRUE(form("Aaabbb"));
  crash(5);
  run_for(1min);
  for (const std::size_t machine : {3, 4}) exit(machine);
  run_for(2min);
  EXPECT_EQ(open_at(1), Titles{"host-down n005"});
  host(1)->node.force_leave("n005", false, [](const Error&) {});
  run_for(20s);
  EXPECT_EQ(open_at(1), Titles{});
}

TEST_F(IncidentExchangeTest, EveryMemberOfACutOffCellKnowsItBeforeAnyFailure) {
  ASSERT_TRUE(form("Aaaabbcc"));
  const auto own = [this](std::size_t machine) {
    return titles_of(host(machine)->node.incident_list.report().open);
  };
  std::vector<member::CallbackHandle> handles;
  std::size_t failures = 0;
  for (std::size_t machine = 0; machine < 4; ++machine) {
    handles.push_back(fleet_at(machine).view.remote_changes.add(
        [&, machine](const events::Member& row, MemberStatus) {
          if (row.change != MemberEventKind::failed) return;
          ++failures;
          EXPECT_EQ(own(machine),
                    (Titles{"isolated " + sim::name_of(sim::node_id(machine)), "cut-off a"}))
              << machine;
        }));
  }
  cut_off(4);
  run_for(3min);
  EXPECT_EQ(failures, 16u);
  world.links().heal_all();
  run_for(1min);
  for (std::size_t machine = 0; machine < 4; ++machine) {
    EXPECT_EQ(own(machine), Titles{});
    EXPECT_EQ(std::ranges::count(host(machine)->node.incident_list.report().ended, "cut-off",
                                 &incidents::Incident::kind),
              1);
  }
}

TEST_F(IncidentExchangeTest, MajorityOfACellIsIsolatedIfItIsCutOffWithoutItsBridges) {
  NodeCluster large(
      {.seed = 1, .nodes = 16, .backbones = true, .stats_interval = {}, .checked = false});
  for (std::size_t machine = 0; machine < 16; ++machine) {
    large.start(machine,
                {.options = {.detect = "1s", .retry_join = {"n000"}},
                 .cell = FleetOptions{.cell = machine < 8 ? "a" : "b", .directory = machine == 0},
                 .kv = false});
  }
  large.run_for(2min);
  std::vector<std::uint8_t> sides(32);
  for (std::size_t machine = 8; machine < 16; ++machine)
    sides[machine] = sides[16 + machine] = !large.host(machine)->cell->fleet.topology.bridge_rank();
  large.world.links().split(0, sides);
  large.run_for(5s);
  for (std::size_t machine = 0; machine < 16; ++machine) {
    const incidents::Report& report = large.host(machine)->node.incident_list.report();
    EXPECT_EQ(std::ranges::count(report.open, "isolated", &incidents::Incident::kind),
              sides[machine])
        << machine;
  }
}

TEST_F(IncidentExchangeTest, LossOfASmallerCellWithTheOnlyDirectoryIsolatesNoMember) {
  ASSERT_TRUE(form("Aaabbbbb"));
  for (const std::size_t machine : {0, 1, 2}) cut_power(machine);
  run_for(2min);
  for (std::size_t machine = 3; machine < size; ++machine)
    EXPECT_FALSE(was_isolated(machine)) << machine;
}

TEST_F(IncidentExchangeTest, BlockedBackbonePortIsolatesNoMember) {
  ASSERT_TRUE(form("AaaaBbbb"));
  block([](std::size_t one, std::size_t other) {
    return one >= size && one < size + 4 && other >= size + 4;
  });
  run_for(2min);
  for (std::size_t machine = 0; machine < size; ++machine)
    EXPECT_FALSE(was_isolated(machine)) << machine;
}

TEST_F(IncidentExchangeTest, LostCellCountsAllOfItsMembers) {
  ASSERT_TRUE(form("Aabbcccc"));
  for (const std::size_t machine : {4, 5, 6, 7}) cut_power(machine);
  run_for(30s);
  ASSERT_EQ(open_at(1), Titles{"cell-down c"});
  EXPECT_EQ(report_at(1).open[0].affected, 4u);
}

struct UnloadedCellTest : IncidentExchangeTest {
  UnloadedCellTest()
      : IncidentExchangeTest({.nodes = 32,
                              .backbones = true,
                              .log_store_bytes = 256u << 10,
                              .stats_interval = {},
                              .checked = false}) {}

  // Fails cell c, and restarts the only directory that has its rows.
  void lose_rows() {
    for (std::size_t machine = cells.find('c'); machine < cells.size(); ++machine)
      cut_power(machine);
    run_for(1min);
    boot(0);
    run_for(1min);
  }
  void move_to_a(const std::vector<std::size_t>& machines) {
    for (const std::size_t machine : machines) {
      cells[machine] = 'a';
      boot(machine);
    }
    run_for(1min);
  }
  void expect_unreachable(std::uint64_t members) {
    CellList::Result listed;
    fleet_at(1).cells.fetch_counts([&](const CellList::Result& result) { listed = result; });
    run_for(5s);
    ASSERT_EQ(listed.value().back().name, "c");
    EXPECT_EQ(listed->back().summary.alive, members);
    ASSERT_EQ(open_at(0), Titles{"cell-down c"});
    EXPECT_EQ(report_at(0).open[0].affected, members);
  }
};

TEST_F(UnloadedCellTest, SmallCellOmitsEachMemberThatHasMoved) {
  ASSERT_TRUE(form("Aaaabbbbccccccc"));
  const std::vector<std::size_t> others = machines_of('c', false);
  lose_rows();
  expect_unreachable(7);
  move_to_a({others[0], others[1]});
  expect_unreachable(5);
  EXPECT_EQ(exit(others[0]).text, "");
  run_for(1min);
  expect_unreachable(5);
}

TEST_F(UnloadedCellTest, EarlierLeaveOfAnotherCellIsNoMove) {
  ASSERT_TRUE(form("Aaaabbbbcc"));
  ASSERT_TRUE(exit(7).empty());
  cells[7] = 'c';
  boot(7);
  run_for(1min);
  lose_rows();
  expect_unreachable(3);
}

TEST_F(UnloadedCellTest, LargeCellIsJudgedByItsSuccessors) {
  ASSERT_TRUE(form("A" + std::string(8, 'a') + std::string(8, 'b') + std::string(15, 'c')));
  const std::vector<std::size_t> others = machines_of('c', false);
  lose_rows();
  expect_unreachable(15);
  move_to_a(others);
  expect_unreachable(3);
}

TEST_F(IncidentExchangeTest, DowntimeOfAMoveIsAGapButNoSignOfALimit) {
  has_disks = true;
  ASSERT_TRUE(form("Aaaabbbb"));
  cut_power(7);
  run_for(1min);
  cells[7] = 'a';
  boot(7);
  std::size_t gaps = 0;
  std::optional<std::uint64_t> missed;  // the counter of the limit `retained_events`
  host(7)->event_hook = [&](const Event& event) { gaps += event.as<events::Gap>() != nullptr; };
  run_for(1min);
  host(7)->member().commands().request_stats(
      [&](const Stats* stats) { missed = stats->counters.log_events_missed; });
  host(7)->member().commands().flush();
  run_for(1s);
  cut_power(7);
  EXPECT_EQ(gaps, 1u);
  EXPECT_EQ(missed, 0u);
}

TEST_F(IncidentExchangeTest, PauseOfThreeSecondsCausesNoFailureAndNoIncident) {
  ASSERT_TRUE(form("Aaab"));
  world.pause(sim::node_id(3));
  run_for(3s);
  world.resume(sim::node_id(3));
  run_for(20s);
  const incidents::Report report = report_at(3);
  EXPECT_EQ(report.open.size() + report.ended.size() + report.failures.size(), 0u);
}

}  // namespace
}  // namespace starling::fleet
