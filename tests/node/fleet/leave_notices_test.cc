#include "node/fleet/leave_notices.h"

#include "tests/node/fleet/fixture.h"
#include "tests/node/fleet/whole_fleet.h"

namespace starling::fleet {
namespace {

TEST_F(WholeFleetTest, CrashDuringTheLeaveOfItsCellIsTheOnlyFailure) {
  for (const bool returns : {false, true}) {
    for (std::size_t machine = 0; machine < 8; ++machine) cut_power(machine);
    ASSERT_TRUE(form("Aabbbbbb"));
    std::size_t crashed = 2;
    while (fleet_at(crashed).topology.backbone() != nullptr) ++crashed;
    std::map<std::string, MemberStatus> reported, expected;
    const auto handle =
        fleet_at(1).view.remote_changes.add([&](const events::Member& row, MemberStatus) {
          if (!member::is_live_status(row.status)) reported.emplace(row.name, row.status);
        });
    // The bridges miss the other leaves, so that no feed carries them.
    std::vector<std::size_t> bridges, others;
    for (std::size_t machine = 2; machine < 8; ++machine) {
      expected[sim::name_of(sim::node_id(machine))] =
          machine == crashed ? MemberStatus::failed : MemberStatus::left;
      if (machine != crashed)
        (fleet_at(machine).topology.backbone() != nullptr ? bridges : others).push_back(machine);
    }
    block([=](std::size_t one, std::size_t other) {
      return std::ranges::count(bridges, one) > 0 && std::ranges::count(others, other) > 0;
    });
    cut_power(crashed);
    for (const auto& group : {bridges, others}) {
      for (const std::size_t machine : group)
        begin_exit(machine, node::Exit::leave, [](const Error&) {});
    }
    ASSERT_TRUE(within(1min, [&] { return world.running_nodes().size() == 2; }));
    if (returns) boot(bridges.front());
    run_for(30s);
    EXPECT_EQ(reported, expected) << returns;
    world.links().heal_all();
  }
}

TEST_F(WholeFleetTest, FailedMemberStaysFailedWhenItsCellLeavesOrMoves) {
  for (const bool moves : {false, true}) {
    for (std::size_t machine = 0; machine < 8; ++machine) cut_power(machine);
    ASSERT_TRUE(form("Aabbbbbb"));
    std::size_t crashed = 2;
    while (fleet_at(crashed).topology.backbone() != nullptr) ++crashed;
    cut_power(crashed);
    run_for(30s);
    for (std::size_t machine = 2; machine < 8; ++machine) {
      if (machine != crashed && !moves) exit(machine);
      cut_power(machine);
    }
    run_for(30s);
    cells = "Aacccccc";
    for (std::size_t machine = 2; machine < 8; ++machine) {
      if (moves && machine != crashed) boot(machine);
    }
    run_for(1min);
    EXPECT_EQ(fleet_at(0).topology.cells().size(), moves ? 2u : 1u);
    for (const std::size_t observer : {0, 1})
      EXPECT_EQ(status_at(observer, crashed), MemberStatus::failed) << moves;
    const auto is_reported = [&] {
      return std::ranges::count(host(0)->node.incident_list.report().open,
                                sim::name_of(sim::node_id(crashed)),
                                &incidents::Incident::subject) == 1;
    };
    EXPECT_TRUE(is_reported()) << moves;
    cells = "Aabbbbbb";
    for (std::size_t machine = 2; machine < 8; ++machine) {
      if (!moves && machine != crashed) boot(machine);
    }
    EXPECT_FALSE(within(2min, [&] { return !is_reported(); })) << moves;
    host(0)->node.force_leave(sim::name_of(sim::node_id(crashed)), false, [](const Error&) {});
    run_for(10s);
    EXPECT_EQ(status_at(1, crashed), MemberStatus::left) << moves;
    EXPECT_FALSE(is_reported()) << moves;
  }
}

TEST_F(WholeFleetTest, HostDownOutlastsRestartsOfItsBridgesAndOfADirectory) {
  ASSERT_TRUE(form("AAbbbbbb"));
  std::vector<std::size_t> bridges = machines_of('b', true), others = machines_of('b', false);
  const auto is_reported = [&] {
    return std::ranges::count(host(0)->node.incident_list.report().open,
                              sim::name_of(sim::node_id(others.front())),
                              &incidents::Incident::subject) == 1;
  };
  cut_power(others.front());
  ASSERT_TRUE(within(1min, is_reported));
  // The first bridge reports the incidents, while another one may serve the feed.
  std::ranges::sort(bridges, {},
                    [this](auto each) { return fleet_at(each).topology.bridge_rank(); });
  for (const std::size_t bridge : bridges) {
    exit(bridge);
    boot(bridge);
    EXPECT_FALSE(within(90s, [&] { return !is_reported(); }));
  }
  boot(0);
  EXPECT_TRUE(within(15s, is_reported));
  boot(others.front());
  EXPECT_TRUE(within(30s, [&] { return !is_reported(); }));
}

TEST_F(WholeFleetTest, DirectoryReportsAHostDownOfWhichItHasNoRow) {
  ASSERT_TRUE(form("Abbbbbbb"));
  const CellIncidents report{
      "b", {incidents::make_incident(incidents::Kind::host_down, "forgotten", "it is silent")}};
  const Call bridge(fleet_at(1).channels, {.kind = ChannelKind::cell_incidents,
                                           .servers = {fleet_at(0).topology.options().advertise},
                                           .request = encode_fields(report),
                                           .on_end = [](std::string_view) {}});
  EXPECT_TRUE(within(15s, [this] {
    return std::ranges::count(host(0)->node.incident_list.report().open, "forgotten",
                              &incidents::Incident::subject) == 1;
  }));
}

TEST_F(WholeFleetTest, IncidentsEndAlthoughTheBridgeThatReportedThemHasRestarted) {
  ASSERT_TRUE(form("Abbbbbbb"));
  const std::vector<std::size_t> bridges = machines_of('b', true), others = machines_of('b', false);
  const auto is_reported = [this](std::string_view kind) {
    return std::ranges::count(host(0)->node.incident_list.report().open, kind,
                              &incidents::Incident::kind) > 0;
  };
  cut_power(others[0]);
  ASSERT_TRUE(within(1min, [&] { return is_reported("host-down"); }));
  for (const std::size_t bridge : bridges) boot(bridge);
  run_for(8s);
  EXPECT_TRUE(is_reported("host-down"));
  boot(others[0]);
  EXPECT_TRUE(within(5s, [&] { return !is_reported("host-down"); }));

  run_for(1min);
  const CellIncidents report{
      "b", {incidents::make_incident(incidents::Kind::cell_lossy, "b", "many probes are lost")}};
  for (const std::size_t bridge : bridges) boot(bridge);
  const Call earlier_bridge(fleet_at(others[0]).channels,
                            {.kind = ChannelKind::cell_incidents,
                             .servers = {fleet_at(0).topology.options().advertise},
                             .request = encode_fields(report),
                             .on_end = [](std::string_view) {}});
  ASSERT_TRUE(within(15s, [&] { return is_reported("cell-lossy"); }));
  EXPECT_TRUE(within(30s, [&] { return !is_reported("cell-lossy"); }));
}

TEST_F(WholeFleetTest, HostDownOpensSoonAlthoughTheFirstBridgeHasNotSeenTheFailure) {
  detect = "1s";
  ASSERT_TRUE(form("Abbbbbbb"));
  const std::vector<std::size_t> bridges = machines_of('b', true);
  const std::size_t first = std::ranges::min(
      bridges, {}, [this](auto each) { return fleet_at(each).topology.bridge_rank(); });
  const std::size_t victim = machines_of('b', false).front();
  cut_power(victim);
  ASSERT_TRUE(within(3s, [&] { return status_at(0, victim) == MemberStatus::failed; }));
  run_for(500ms);
  boot(first);
  EXPECT_TRUE(within(4s, [&] {
    return std::ranges::count(host(0)->node.incident_list.report().open,
                              sim::name_of(sim::node_id(victim)),
                              &incidents::Incident::subject) == 1;
  }));
}

TEST_F(WholeFleetTest, RackDownHidesNoHostOfAnotherRackThatItsCellHasForgotten) {
  ASSERT_TRUE(form("Abbbbbbb"));
  const std::vector<std::size_t> bridges = machines_of('b', true), others = machines_of('b', false);
  adjust = [&](std::size_t machine, node::NodeSetup& setup) {
    setup.options.tags["rack"] = machine == others[1] || machine == others[2] ? "y" : "x";
  };
  ASSERT_TRUE(form(cells));
  const auto is_reported = [&](std::string_view subject) {
    return std::ranges::count(host(0)->node.incident_list.report().open, subject,
                              &incidents::Incident::subject) == 1;
  };
  cut_power(others[0]);
  run_for(1min);
  for (const std::size_t bridge : bridges) {
    exit(bridge);
    boot(bridge);
    run_for(30s);
  }
  cut_power(others[1]);
  cut_power(others[2]);
  run_for(2min);
  EXPECT_TRUE(is_reported("y"));
  EXPECT_TRUE(is_reported(sim::name_of(sim::node_id(others[0]))));
}

TEST_F(WholeFleetTest, AgentThatHasLeftStaysOutAlthoughItWasAnUnconfiguredSeed) {
  ASSERT_TRUE(form("Abbbbbbb"));
  const std::vector<std::size_t> others = machines_of('b', false);
  const std::size_t bridge = machines_of('b', true).front();
  adjust = [](std::size_t, node::NodeSetup& setup) { setup.options.retry_join.clear(); };
  // It leaves another cell than that of the agent that has joined it, and then the same one.
  for (const auto& [joiner, seed] : {std::pair(0uz, others[0]), std::pair(bridge, others[1])}) {
    fleet_at(joiner).topology.add_seeds({sim::endpoint_of(sim::node_id(seed))});
    run_for(5s);
    exit(seed);
    run_for(1min);
    boot(seed);
    run_for(5min);
    EXPECT_EQ(status_at(0, seed), MemberStatus::left) << joiner;
  }
}

TEST_F(WholeFleetTest, BridgeThatHasLeftStaysOutWhenItsPeersRestart) {
  has_disks = true;
  ASSERT_TRUE(form("Abbb"));
  exit(1);
  run_for(5s);
  adjust = [](std::size_t machine, node::NodeSetup& setup) {
    if (machine != 1) return;
    setup.options.retry_join.clear();
    setup.disk = nullptr;
  };
  boot(1);
  run_for(10s);
  boot(0);
  run_for(2min);
  EXPECT_EQ(status_at(0, 1), MemberStatus::left);
  EXPECT_EQ(status_at(0, 2), MemberStatus::alive);
}

TEST_F(WholeFleetTest, BridgeThatWasReapedIsNotDrawnBackIn) {
  reconnect_timeout = 30s;
  ASSERT_TRUE(form("Abbb"));
  boot(1);
  run_for(20s);
  cut_power(3);
  run_for(3min);
  adjust = [](std::size_t, node::NodeSetup& setup) { setup.options.retry_join.clear(); };
  boot(3);
  run_for(30s);
  EXPECT_EQ(status_at(0, 3), MemberStatus::none);
}

TEST_F(WholeFleetTest, RollingRestartStallsNoChannel) {
  // The seed keeps running, because the calls to one that is down rightly warn.
  adjust = [](std::size_t, node::NodeSetup& setup) { setup.options.retry_join = {"n007"}; };
  ASSERT_TRUE(form("AabBbccc"));
  for (const node::Exit how : {node::Exit::leave, node::Exit::stop}) {
    for (std::size_t machine = 0; machine < 7; ++machine) {
      ASSERT_EQ(exit(machine, how).text, "");
      run_for(how == node::Exit::leave ? 10s : 3s);
      boot(machine);
      run_for(15s);
      for (std::size_t peer = 0; peer < cells.size(); ++peer)
        ASSERT_EQ(host(peer)->logged("transfer=channel"), 0u) << machine << " at " << peer;
    }
  }
}

// The last two machines are Serf members of the cell b.
struct SerfCellTest : WholeFleetTest {
  SerfCellTest() : WholeFleetTest(1, 1, 6) {}
  void SetUp() override {
    serf_cell = 'b';
    detect = "1s";
    adjust = [](std::size_t machine, node::NodeSetup& setup) {
      if (machine < 6) return;
      setup.cell.reset();
      setup.options.detect = {};
      setup.options.retry_join = {sim::name_of(sim::node_id(5))};
    };
    ASSERT_TRUE(form("Aaaaabbb"));
    ASSERT_EQ(status_at(1, 7), MemberStatus::alive);
  }
  bool is_query_complete() {
    bool is_complete = true;
    host(1)->node.send_query({.name = "any", .timeout = 1s}, node::Scope::fleet,
                             {.on_incomplete = [&](auto, auto) { is_complete = false; }},
                             [](const Error&) {});
    run_for(10s);
    return is_complete;
  }
};

TEST_F(SerfCellTest, IsReleasedOnceItsSerfMembersIgnoreADial) {
  for (const std::size_t machine : {5, 6, 7}) cut_power(machine);
  run_for(15s);
  EXPECT_EQ(status_at(1, 7), MemberStatus::failed);
  EXPECT_FALSE(retains(1, 7));
  EXPECT_TRUE(is_query_complete());
}

TEST_F(SerfCellTest, IsRetainedAndIncompleteWhileSerfMembersRunWithoutABridge) {
  for (const std::size_t machine : {5, 6}) cut_power(machine);
  run_for(View::minority_time - 1min);
  EXPECT_TRUE(retains(1, 7));
  EXPECT_FALSE(is_query_complete());
  run_for(2min);
  EXPECT_FALSE(retains(1, 7));
  EXPECT_FALSE(is_query_complete());
  crash(7);
  run_for(30s);
  EXPECT_TRUE(is_query_complete());
}

TEST_F(SerfCellTest, StaysIncompleteOnceNoDirectoryKnowsItsMembers) {
  cut_power(5);
  run_for(30s);
  boot(0);
  run_for(Topology::succession_time + 1min);
  EXPECT_FALSE(is_query_complete());
}

TEST_F(WholeFleetTest, MemberWithoutCellsLeavesWhileAllBridgesAreDown) {
  serf_cell = 'b';
  adjust = [](std::size_t machine, node::NodeSetup& setup) {
    if (machine < 3) return;
    setup.cell.reset();
    setup.options.retry_join = {sim::name_of(sim::node_id(1))};
  };
  ASSERT_TRUE(form("Abbbbbbb"));
  for (const std::size_t leaver : {7uz, 6uz, 5uz}) {
    for (const std::size_t bridge : {1uz, 2uz})
      leaver == 5 ? void(exit(bridge)) : cut_power(bridge);
    run_for(1s);
    exit(leaver);
    run_for(leaver == 5 ? 1s : 1min);
    ASSERT_NE(status_at(0, leaver), MemberStatus::left);
    has_disks = true;  // the first restart has no former peers
    boot(1);
    boot(2);
    EXPECT_TRUE(within(20s, [&] { return status_at(0, leaver) == MemberStatus::left; })) << leaver;
    run_for(1min);
  }
}

TEST_F(WholeFleetTest, CellRepairsTheKvEntriesThatItsBridgesRefuse) {
  ASSERT_TRUE(form("Abbbbbb"));
  const std::vector<std::size_t> bridges = machines_of('b', true), others = machines_of('b', false);
  adjust = [&](std::size_t machine, node::NodeSetup& setup) {
    setup.kv = true;
    if (std::ranges::count(bridges, machine) > 0) setup.policy = "allow unsigned kv ok*\n";
  };
  ASSERT_TRUE(form(cells));
  for (std::size_t machine = 1; machine < cells.size(); ++machine) cut_power(machine);
  for (const char* key : {"ok", "other"}) ASSERT_TRUE(host(0)->store->write({.key = key}));
  run_for(1min);
  for (std::size_t machine = 1; machine < cells.size(); ++machine) boot(machine);
  const auto keys_at = [this](auto machine) {
    return host(machine)->store->replica().map().keys();
  };
  EXPECT_TRUE(within(2min, [&] {
    return std::ranges::all_of(others, [&](auto machine) { return keys_at(machine) == 2; });
  }));
  EXPECT_EQ(keys_at(bridges[0]), 1u);
}

TEST_F(WholeFleetTest, ForcedLeaveOfACellCoversAllOfItsMembers) {
  ASSERT_TRUE(form("Aaaabbbb"));
  for (std::size_t machine = 4; machine < 8; ++machine) cut_power(machine);
  run_for(1min);
  host(1)->node.force_leave("cell:b", false, [](const Error& error) { EXPECT_EQ(error.text, ""); });
  run_for(20s);
  for (std::size_t machine = 4; machine < 8; ++machine)
    EXPECT_EQ(status_at(1, machine), MemberStatus::left) << machine;
}

TEST_F(WholeFleetTest, MembersThatOutliveTheirLastBridgesHaveNotLeft) {
  serf_cell = 'b';
  ASSERT_TRUE(form("Aaabb"));
  world.start(sim::node_id(5), {.options = {.retry_join = {"n003"}}, .kv = false});
  run_for(30s);
  for (const std::size_t bridge : {3, 4})
    begin_exit(bridge, node::Exit::leave, [](const Error&) {});
  run_for(30s);
  EXPECT_EQ(status_at(0, 3), MemberStatus::left);
  EXPECT_EQ(status_at(0, 4), MemberStatus::left);
  EXPECT_EQ(status_at(0, 5), MemberStatus::failed);
  EXPECT_EQ(fleet_at(0).topology.cells().size(), 2u);  // so key changes do not ignore the cell
}

TEST_F(WholeFleetTest, CellStaysListedWhileAllOfItsBridgesLeave) {
  for (const Duration pause : {0s, 3s}) {
    for (std::size_t machine = 0; machine < 8; ++machine) cut_power(machine);
    ASSERT_TRUE(form("Aabbbbbb"));
    std::vector<sim::NodeId> successors;
    for (std::size_t machine = 2; machine < 8; ++machine) {
      if (fleet_at(machine).topology.backbone() != nullptr) {
        begin_exit(machine, node::Exit::leave, [](const Error&) {});
      } else {
        world.pause(successors.emplace_back(sim::node_id(machine)));
      }
    }
    world.at_instant(world.now() + pause, [&] {
      for (const sim::NodeId successor : successors) world.resume(successor);
    });
    Topology& observer = fleet_at(0).topology;
    EXPECT_FALSE(within(1min, [&] { return observer.cells().size() != 2; })) << pause / 1s;
    EXPECT_FALSE(observer.backbone()->mirror().any_of({.statuses = {MemberStatus::failed}},
                                                      [](const auto&) { return true; }));
  }
}

TEST_F(WholeFleetTest, NoticeEndsWhenItsMemberJoinsAgain) {
  ASSERT_TRUE(form("Aabb"));
  ASSERT_EQ(exit(3).text, "");
  boot(3);
  run_for(5s);
  ASSERT_EQ(status_at(0, 3), MemberStatus::alive);
  cut_power(2);
  cut_power(3);
  run_for(20s);
  EXPECT_EQ(status_at(0, 3), MemberStatus::failed);
}

TEST_F(WholeFleetTest, LeaveSucceedsWithoutADirectory) {
  ASSERT_TRUE(form("Aabb"));
  cut_power(0);
  EXPECT_EQ(exit(3).text, "");
}

TEST_F(WholeFleetTest, SubscriberLearnsOfALeaveThatHasPrecededItsDirectory) {
  ASSERT_TRUE(form("Aaaabb"));
  cut_power(0);
  exit(1);
  cut_power(2);
  run_for(1min);
  boot(0);
  run_for(20s);
  EXPECT_EQ(status_at(5, 1), MemberStatus::left);
  EXPECT_EQ(status_at(5, 2), MemberStatus::failed);
}

TEST_F(WholeFleetTest, SnapshotAfterAnUnseenLeaveReportsTheLeaveAndTheReturn) {
  ASSERT_TRUE(form("Aabbb"));
  std::vector<MemberEventKind> changes;
  const auto handle =
      fleet_at(1).view.remote_changes.add([&](const events::Member& row, MemberStatus) {
        if (row.change) changes.push_back(*row.change);
      });
  const auto announce = [&] {
    const LeaveAnnouncement notice(fleet_at(4).channels, "n004",
                                   fleet_at(4).topology.options().advertise,
                                   fleet_at(4).roster.directories());
    run_for(100ms);
  };
  const auto reload = [&] {
    for (const std::size_t bridge : {2, 3, 4}) fleet_at(bridge).majority.yielded.notify();
    run_for(3s);
  };
  fleet_at(4).topology.cell().begin_departure(member::Member::Course::leaves);
  announce();
  run_for(3s);
  reload();
  EXPECT_EQ(changes, std::vector{MemberEventKind::leave}) << "a slow leave is no restart";
  boot(4);
  run_for(200ms);
  reload();
  EXPECT_EQ(changes, (std::vector{MemberEventKind::leave, MemberEventKind::join}));
}

TEST_F(WholeFleetTest, InquiriesBeyondTheLimitEndAtOnce) {
  ASSERT_TRUE(form("Aa"));
  LeaveWitnesses witnesses(fleet_at(0).channels, fleet_at(0).topology.cell());
  std::size_t ended = 0;
  for (int name = 0; name < 1025; ++name) {
    witnesses.ask(std::to_string(name), {fleet_at(1).topology.options().advertise},
                  [&](auto testimony) { ended += testimony == LeaveWitnesses::Testimony::none; });
  }
  EXPECT_EQ(ended, 1u);
  EXPECT_TRUE(within(10s, [&] { return ended == 1025; }));
}

TEST_F(WholeFleetTest, LeaveIsReportedAtOnceWhileItsCellHasNoFeed) {
  ASSERT_TRUE(form("Aabbbb"));
  std::size_t last = 2;
  while (fleet_at(last).topology.backbone() != nullptr) ++last;
  for (std::size_t machine = 2; machine < 6; ++machine) {
    if (machine != last) crash(machine);
  }
  begin_exit(last, node::Exit::leave, [](const Error&) {});
  EXPECT_TRUE(within(300ms, [&] { return status_at(1, last) == MemberStatus::left; }));
}

TEST_F(WholeFleetTest, CellWithoutEventsLeavesWithoutAnErrorAfterACrash) {
  ASSERT_TRUE(form("Aabbbbbb"));
  crash(7);
  run_for(3s);
  for (std::size_t machine = 2; machine < 7; ++machine)
    begin_exit(machine, node::Exit::leave, [](const Error& error) { EXPECT_EQ(error.text, ""); });
  EXPECT_TRUE(within(1min, [&] { return world.running_nodes().size() == 2; }));
}

TEST_F(WholeFleetTest, SubscriberLearnsOfTheLeaveOfItsLastDirectoryDespiteALoss) {
  ASSERT_TRUE(form("Aabb"));
  block([](std::size_t one, std::size_t other) { return one == 0 && other == 3; });
  begin_exit(0, node::Exit::leave, [](const Error&) {});
  ASSERT_TRUE(within(2s, [&] { return fleet_at(3).view.stale(); }));
  world.links().heal_all();
  EXPECT_TRUE(within(10s, [&] { return status_at(3, 0) == MemberStatus::left; }));
}

TEST_F(FleetTest, ManyInquiriesAboutSilentMembersGetNoResponse) {
  for (std::size_t agent = 34; agent < 40; ++agent) cluster.power_off(agent);
  std::list<Call> calls;
  std::vector<std::size_t> staying;
  const auto ask = [&](std::size_t agent) {
    calls.emplace_back(cluster.fleet_node(5).channels,
                       Call::Options{.kind = ChannelKind::staying,
                                     .servers = {address_of(30)},
                                     .request = layout.name_of(agent),
                                     .on_end = [&, agent](std::string_view error) {
                                       if (error.empty()) staying.push_back(agent);
                                     }});
  };
  for (std::size_t i = 0; i < 120; ++i) ask(34 + i % 6);
  run_for(100ms);
  ask(31);
  run_for(1s);
  EXPECT_EQ(staying, std::vector<std::size_t>{31});
  run_for(30s);
  EXPECT_EQ(staying, std::vector<std::size_t>{31});
}

TEST_F(FleetTest, InquiryAboutAnotherMemberNeedsOnlyOneProtocol) {
  for (const auto blocked : {sim::LinkProtocol::tcp, sim::LinkProtocol::udp}) {
    cluster.world().links().add_rule(
        1, {.action = [&](sim::NodeId from, sim::NodeId to, sim::LinkProtocol protocol) {
          return index_of(from) == 30 && index_of(to) == 31 && protocol == blocked
                     ? sim::LinkAction::reject
                     : sim::LinkAction::pass;
        }});
    EXPECT_EQ(call(ChannelKind::staying, {address_of(30)}, layout.name_of(31)).error, "");
    cluster.world().links().heal_all();
  }
}

TEST_F(FleetTest, InquiryAboutAnotherMemberOutlastsAFailedPingAndASilentStream) {
  const Instant end = cluster.world().now() + 1s;
  cluster.world().links().add_rule(
      1, {.action = [&](sim::NodeId from, sim::NodeId to, sim::LinkProtocol protocol) {
        return index_of(from) == 30 && index_of(to) == 31 &&
                       (cluster.world().now() < end || protocol == sim::LinkProtocol::tcp)
                   ? sim::LinkAction::drop
                   : sim::LinkAction::pass;
      }});
  EXPECT_EQ(call(ChannelKind::staying, {address_of(30)}, layout.name_of(31)).error, "");
  EXPECT_GE(cluster.world().now(), end);
  EXPECT_LT(cluster.world().now(), end + 2s);
}

}  // namespace
}  // namespace starling::fleet
