#include "node/fleet/requests.h"

#include <ranges>

#include "tests/node/fleet/fixture.h"
#include "tests/node/fleet/whole_fleet.h"

namespace starling::fleet {
namespace {

struct RequestsTest : FleetTest {
  member::QueryTicket ping(member::QueryParams params = {}) {
    params.name = "_serf_ping";
    params.want_acks = true;
    return cluster.fleet_node(5).requests.send_query(
        params,
        {.on_ack = [this](std::string_view) { ++acks; },
         .on_done = [this] { done = true; },
         .on_incomplete = [this](std::string_view cell, std::string_view) { incomplete += cell; }},
        [](const std::string& error) { EXPECT_EQ(error, ""); });
  }
  int acks = 0;
  bool done = false;
  std::string incomplete;
};

TEST_F(RequestsTest, QueryReachesAZoneThroughAThird) {
  cut([&](std::size_t a, std::size_t b) { return layout.zone_of(a) + layout.zone_of(b) == 1; });
  run_for(20s);
  ping();
  EXPECT_TRUE(within(10s, [&] { return done; }));
  EXPECT_EQ(acks, 40);
  EXPECT_EQ(incomplete, "");
}

TEST_F(RequestsTest, QueryReachesACellWhoseBridgesHaveJustFailed) {
  const auto bridges = in_last_cell(sim::FleetRole::bridge);
  for (const std::size_t bridge : {bridges[0], bridges[1]}) cluster.power_off(bridge);
  ping();
  EXPECT_TRUE(within(10s, [&] { return done; }));
  EXPECT_EQ(acks, 38);
  EXPECT_EQ(incomplete, "");
}

TEST_F(RequestsTest, QueryEndsOnceItsNamedMembersOfAnyCellHaveReplied) {
  for (const std::vector<std::size_t>& agents :
       {std::vector<std::size_t>{7}, {17}, {17, 27}, {7, 17, 18, 37}}) {
    member::QueryParams params{.timeout = 30s};
    for (const std::size_t agent : agents) params.nodes.push_back(layout.name_of(agent));
    ping(params);
    ASSERT_TRUE(within(1s, [&] { return std::exchange(done, false); })) << agents.back();
    EXPECT_EQ(std::exchange(acks, 0), std::ssize(agents));
    run_for(100ms);
    for (std::size_t agent = 0; agent < layout.agents(); ++agent)
      EXPECT_EQ(cluster.host(agent).member().queries().open(), 0u) << agent;
  }
  EXPECT_EQ(incomplete, "");
}

TEST_F(RequestsTest, QueryForAnUnknownNameRunsUntilItsTimeout) {
  ping({.nodes = {layout.name_of(17), "unknown"}, .timeout = 3s});
  EXPECT_FALSE(within(2900ms, [&] { return done; }));
  EXPECT_TRUE(within(1s, [&] { return done; }));
  EXPECT_EQ(acks, 1);
}

TEST_F(RequestsTest, OtherCellsUseTheEndDelayOfTheSender) {
  for (const Duration delay : {0s, 2s}) {
    ping({.timeout = 30s, .end_delay = delay});
    ASSERT_TRUE(within(5s, [&] { return acks == 40; }));
    EXPECT_EQ(within(100ms, [&] { return done; }), delay == 0s);
    ASSERT_TRUE(within(3s, [&] { return done; }));
    acks = 0;
    done = false;
  }
}

TEST_F(RequestsTest, QueryNamesTheCellThatDoesNotRespond) {
  for (const std::size_t bridge : in_last_cell(sim::FleetRole::bridge))
    cluster.host(bridge).member().direct().read(
        {DirectMessageKind::channel_frame, DirectMessageKind::relayed_frame}, {});
  ping();
  EXPECT_TRUE(within(10s, [&] { return done; }));
  EXPECT_EQ(acks, 30);
  EXPECT_EQ(incomplete, "cell-3");
}

TEST_F(RequestsTest, CellThatFailsAsTheQueryBeginsDoesNotCount) {
  power_off_last_cell();
  ping();
  EXPECT_TRUE(within(10s, [&] { return done; }));
  EXPECT_EQ(acks, 30);
  EXPECT_EQ(incomplete, "");
}

TEST_F(RequestsTest, CellThatFailsDuringTheQueryDoesNotCount) {
  ping({.timeout = 5s, .end_delay = 5s});
  run_for(20ms);
  power_off_last_cell();
  EXPECT_TRUE(within(10s, [&] { return done; }));
  EXPECT_EQ(incomplete, "");
}

TEST_F(RequestsTest, CellWhoseBridgesFailDuringTheQueryIsIncomplete) {
  ping({.timeout = 5s, .end_delay = 5s});
  run_for(20ms);
  for (const std::size_t bridge : in_last_cell(sim::FleetRole::bridge)) cluster.power_off(bridge);
  EXPECT_TRUE(within(10s, [&] { return done; }));
  EXPECT_EQ(incomplete, "cell-3");
}

TEST_F(RequestsTest, QueryReachesTheSuccessorsOfBridgesThatFailAsItBegins) {
  for (const std::size_t bridge : in_last_cell(sim::FleetRole::bridge)) cluster.power_off(bridge);
  ping();
  EXPECT_TRUE(within(10s, [&] { return done; }));
  EXPECT_EQ(acks, 37);
  EXPECT_EQ(incomplete, "");
}

TEST_F(RequestsTest, FailedCellDoesNotCount) {
  power_off_last_cell();
  run_for(3s);
  ping();
  EXPECT_TRUE(within(10s, [&] { return done; }));
  EXPECT_EQ(acks, 30);
  EXPECT_EQ(incomplete, "");
}

// The last cell loses all members but the one that is the last to become a bridge.
struct OnlySurvivorTest : testing::Test {
  void SetUp() override { ASSERT_TRUE(cluster.form()); }
  bool within(Duration limit, const std::function<bool()>& done) {
    return cluster.await(limit, 10ms, done).has_value();
  }
  void cut_power() {
    cluster.world().run_until(cluster.world().now() + 3s);
    for (const std::size_t agent : last_cell) {
      if (agent != survivor) cluster.power_off(agent);
    }
  }
  void cut_off_survivor() {
    cluster.world().links().add_rule(
        1, {.action = [this](sim::NodeId, sim::NodeId to, sim::LinkProtocol) {
          return index_of(to) == survivor ? sim::LinkAction::drop : sim::LinkAction::pass;
        }});
  }
  bool directories_list(std::size_t alive) {
    return std::ranges::all_of(std::views::iota(0u, 3u), [&](std::size_t cell) {
      return cluster.fleet_node(layout.first_of(cell)).view.members().living() == alive;
    });
  }

  const sim::FleetLayout layout{.cells = 4, .cell_size = 100, .compress = false};
  sim::FleetCluster cluster{layout, 1};
  const std::ranges::iota_view<std::size_t, std::size_t> last_cell{300, 400};
  std::size_t survivor = std::ranges::max(
      last_cell, {}, [this](std::size_t agent) { return hash_name(layout.name_of(agent)); });
};

TEST_F(OnlySurvivorTest, StaysAliveAndSoonServesItsCell) {
  cut_power();
  EXPECT_TRUE(within(3s, [&] { return directories_list(301); }));
  EXPECT_TRUE(within(3s, [&] { return cluster.fleet_node(survivor).topology.connected(); }));
  EXPECT_FALSE(within(10s, [&] { return !directories_list(301); }));
}

TEST_F(OnlySurvivorTest, CountsInRequestsWithoutABridgeWhileItResponds) {
  member::Tags tags = layout.tags_of(survivor);
  tags.insert({{cell_tag, "cell-3"}, {bridge_tag, bridge_never}});
  cluster.host(survivor).member().commands().send(
      commands::SetMeta{.meta = as_bytes(*member::metadata_of(tags, 5))}, {});
  cut_power();
  EXPECT_TRUE(within(3s, [&] { return directories_list(301); }));

  std::string incomplete;
  std::optional<std::string> key_error;
  cluster.fleet_node(5).requests.send_query(
      {.name = "_serf_ping"},
      {.on_incomplete = [&](std::string_view cell, std::string_view) { incomplete += cell; }},
      [](const Error&) {});
  cluster.host(5).node.request_keys(
      std::nullopt, "", [&](const auto&, const Error& error) { key_error = error.text; });
  EXPECT_TRUE(within(10s, [&] { return key_error && !incomplete.empty(); }));
  EXPECT_EQ(incomplete, "cell-3");
  EXPECT_EQ(key_error, "1/4 cells reported failure");
  EXPECT_TRUE(directories_list(301));

  cut_off_survivor();
  EXPECT_TRUE(within(3s, [&] { return directories_list(300); }));
  cluster.world().links().heal_all();
  EXPECT_TRUE(within(3s, [&] { return directories_list(301); }));
}

TEST_F(OnlySurvivorTest, BridgeReportsAllFailuresOfItsCell) {
  survivor = *std::ranges::find(last_cell, sim::FleetRole::bridge,
                                [this](std::size_t agent) { return cluster.role(agent); });
  cut_power();
  EXPECT_TRUE(within(6s, [&] { return directories_list(301); }));
  EXPECT_FALSE(within(10s, [&] { return !directories_list(301); }));
}

TEST_F(RequestsTest, QueryReachesACellWhoseBridgesAreCutOffFromTheFleet) {
  run_for(30s);
  cut([bridges = in_last_cell(sim::FleetRole::bridge)](std::size_t one, std::size_t other) {
    return std::ranges::count(bridges, one) > 0 && other < 30;
  });
  ASSERT_TRUE(
      within(1min, [&] { return !cluster.fleet_node(0).view.unreachable_cells().empty(); }));
  run_for(1s);
  ping();
  EXPECT_TRUE(within(10s, [&] { return done; }));
  EXPECT_EQ(acks, 40);
  EXPECT_EQ(incomplete, "");
}

TEST_F(RequestsTest, ForgottenQueryReportsNothing) {
  for (const Duration delay : {0ms, 3ms, 12ms, 30ms}) {
    const member::QueryTicket ticket = ping();
    run_for(delay);
    cluster.fleet_node(5).requests.forget(ticket);
    acks = 0;
    run_for(1s);
    EXPECT_EQ(acks, 0);
  }
}

TEST_F(RequestsTest, NewKeyReachesAllCellsAndTheBackbone) {
  const std::string key = "MDEyMzQ1Njc4OWFiY2RlZg==";
  for (const char* change : {"install-key", "use-key"}) {
    std::uint64_t responses = 0;
    cluster.fleet_node(5).requests.request_keys(
        {change, key}, [&](const member::KeyOutcome& outcome, const std::string& error) {
          EXPECT_EQ(error, "");
          responses = outcome.num_resp;
        });
    ASSERT_TRUE(within(20s, [&] { return responses == 40; }));
  }
  EXPECT_TRUE(cluster.fleet_node(20).topology.backbone()->keys().keyring().primary() ==
              member::decode_key(key).value());
}

TEST_F(RequestsTest, KeyRequestSucceedsAlthoughAMemberAndABridgeFailDuringIt) {
  cluster.power_off(in_last_cell(sim::FleetRole::ordinary).front());
  cluster.fleet_node(5).requests.request_keys(
      {"install-key", "MDEyMzQ1Njc4OWFiY2RlZg=="},
      [this](const member::KeyOutcome& outcome, const std::string& error) {
        EXPECT_EQ(error, "");
        EXPECT_EQ(outcome.num_resp, 37U);
        done = true;
      });
  cluster.power_off(15);
  run_for(100ms);
  for (const std::size_t bridge : in_last_cell(sim::FleetRole::bridge)) {
    if (cluster.bridge_rank(bridge) == 0) cluster.power_off(bridge);
  }
  EXPECT_TRUE(within(30s, [&] { return done; }));
}

// The last cell has three members more than its bridges and their successors.
struct LargeCellTest : testing::Test {
  void SetUp() override {
    ASSERT_TRUE(cluster.form());
    run_for(10s);
    for (std::size_t agent = 42; agent < 56; ++agent)
      last_cell[hash_name(layout.name_of(agent))] = agent;
  }
  void run_for(Duration time) { cluster.world().run_until(cluster.world().now() + time); }
  void restart_directory(std::size_t agent) {
    ASSERT_EQ(cluster.role(agent), sim::FleetRole::directory);
    cluster.power_off(agent);
    cluster.start(agent);
  }
  std::string install_key() {
    std::optional<std::string> result;
    cluster.fleet_node(5).requests.request_keys(
        {"install-key", "MDEyMzQ1Njc4OWFiY2RlZg=="},
        [&](const member::KeyOutcome&, const std::string& error) { result = error; });
    cluster.await(1min, 10ms, [&] { return result.has_value(); });
    return result.value_or("no result");
  }

  const sim::FleetLayout layout{.cells = 4, .cell_size = 14};
  sim::FleetCluster cluster{layout, 1};
  std::map<NameHash, std::size_t> last_cell;  // by rank
};

TEST_F(LargeCellTest, FailedCellBlocksKeysOnlyBrieflyAfterAllDirectoriesHaveRestarted) {
  for (const auto& [hash, agent] : last_cell) cluster.power_off(agent);
  run_for(10s);
  ASSERT_EQ(install_key(), "");
  for (const std::size_t directory : {0, 14, 28}) restart_directory(directory);
  run_for(20s);
  EXPECT_EQ(install_key(), "1/4 cells reported failure");
  run_for(Topology::succession_time);
  EXPECT_EQ(install_key(), "");
}

TEST_F(LargeCellTest, FailedCellBlocksKeysOnlyBrieflyWithoutADirectory) {
  for (const std::size_t directory : {0, 14, 28}) cluster.power_off(directory);
  for (const auto& [hash, agent] : last_cell) cluster.power_off(agent);
  run_for(30s);
  EXPECT_EQ(install_key(), "1/4 cells reported failure");
  run_for(90s);
  EXPECT_EQ(install_key(), "");
}

TEST_F(LargeCellTest, SurvivorsThatOnlyOneDirectoryKnowsBlockKeys) {
  for (const auto& [hash, agent] : last_cell | std::views::drop(11)) {
    member::Tags tags = cluster.host(agent).node.tags.get();
    tags[bridge_tag] = bridge_never;
    cluster.host(agent).node.tags.set(tags, [](const Error& error) { EXPECT_EQ(error.text, ""); });
  }
  run_for(5s);
  for (const auto& [hash, agent] : last_cell | std::views::take(11)) cluster.power_off(agent);
  run_for(30s);
  for (const std::size_t directory : {0, 14}) restart_directory(directory);
  run_for(Topology::succession_time + 30s);
  EXPECT_EQ(install_key(), "1/4 cells reported failure");
  for (const std::size_t directory : {0, 14, 28}) restart_directory(directory);
  run_for(Topology::succession_time + 30s);
  EXPECT_EQ(install_key(), "1/4 cells reported failure");  // none knows them now
}

struct EncryptedFleetTest : WholeFleetTest {
  EncryptedFleetTest()
      : WholeFleetTest(sim::WorldOptions{.nodes = size,
                                         .backbones = true,
                                         .encrypted = true,
                                         .stats_interval = {},
                                         .checked = false}) {}
};

TEST_F(EncryptedFleetTest, BridgesForwardRequestsThatTheyWouldNotSendThemselves) {
  ASSERT_TRUE(form("Abbbbb"));
  const std::vector<std::size_t> bridges = machines_of('b', true);
  adjust = [&](std::size_t machine, node::NodeSetup& setup) {
    if (machine == 0) setup.options.query_size_limit = 1300;
    if (std::ranges::count(bridges, machine) > 0) setup.policy = "allow unsigned event *\n";
  };
  ASSERT_TRUE(form(cells));
  int acks = 0;
  fleet_at(0).requests.send_query(
      {.name = "any", .payload = std::string(1100, 'x'), .want_acks = true},
      {.on_ack = [&](std::string_view) { ++acks; },
       .on_incomplete = [](std::string_view, std::string_view why) { ADD_FAILURE() << why; }},
      [](const Error& error) { EXPECT_EQ(error.text, ""); });
  host(0)->node.request_keys(member::KeyChange::install, "MDEyMzQ1Njc4OWFiY2RlZg==",
                             [](const member::KeyOutcome&, const Error&) {});
  run_for(30s);
  EXPECT_EQ(acks, 6);
  for (std::size_t machine = 0; machine < cells.size(); ++machine) {
    EXPECT_EQ(host(machine)->member().keys().keyring().keys().size(),
              std::ranges::count(bridges, machine) > 0 ? 1u : 2u);
  }
}

TEST_F(EncryptedFleetTest, RestartedDirectoriesStillKnowThatTheFleetHasShrunk) {
  ASSERT_TRUE(form("ABccddef"));
  for (const std::string_view lost : {"ef", "d", "c"}) {
    for (std::size_t machine = 0; machine < size; ++machine) {
      if (lost.contains(cells[machine]) && machine != 2) cut_power(machine);
    }
    run_for(30s);
  }
  for (const std::size_t directory : {0, 1}) {
    ASSERT_TRUE(exit(directory, sim::Exit::stop).empty());
    boot(directory);
    ASSERT_TRUE(all_ready());
    run_for(15s);
  }
  std::optional<std::string> result;
  fleet_at(2).requests.request_keys(
      {"remove-key", "MDEyMzQ1Njc4OWFiY2RlZg=="},
      [&](const member::KeyOutcome&, const std::string& error) { result = error; });
  within(1min, [&] { return result.has_value(); });
  EXPECT_EQ(result, "");
}

TEST_F(RequestsTest, AcksBeyondTheLimitAreCountedOrReportedPerCell) {
  std::map<std::string, std::uint64_t> counted;
  member::QueryCallbacks callbacks{
      .on_ack = [this](std::string_view) { ++acks; },
      .on_done = [this] { done = true; },
      .on_incomplete = [this](std::string_view cell, std::string_view) { incomplete += cell; },
      .on_counted_acks = [&](std::string_view cell,
                             std::uint64_t count) { counted.emplace(cell, count); },
      .named_ack_bytes_max = 320};
  for (const bool counts : {true, false}) {
    if (!counts) callbacks.on_counted_acks = {};
    cluster.fleet_node(5).requests.send_query({.name = "_serf_ping", .want_acks = true}, callbacks,
                                              [](const auto&) {});
    ASSERT_TRUE(within(10s, [&] { return std::exchange(done, false); }));
    EXPECT_EQ(std::exchange(acks, 0), 10 + 3 * 2);
    EXPECT_EQ(incomplete.empty(), counts);
  }
  EXPECT_EQ(counted, (decltype(counted){{"cell-1", 8}, {"cell-2", 8}, {"cell-3", 8}}));
}

TEST_F(WholeFleetTest, RequestFailsIfItReachesOnlyOnePartOfASplitCell) {
  ASSERT_TRUE(form("Aabbbbbb"));
  block([](std::size_t one, std::size_t other) {
    return one >= 2 && one < 5 && other >= 5 && other < size;
  });
  run_for(1min);
  std::string reason;
  host(1)->node.send_query(
      {.name = "any"}, node::Scope::fleet,
      {.on_incomplete = [&](std::string_view, std::string_view text) { reason = text; }},
      [](const Error&) {});
  run_for(20s);
  EXPECT_TRUE(reason.starts_with("the cell is split")) << reason;
}

TEST_F(WholeFleetTest, BridgeThatHasJustLostItsCellReportsNoPartialResultAsComplete) {
  detect = "1s";
  ASSERT_TRUE(form("Abbbbbbb"));
  const Endpoint first = fleet_at(0).topology.cells().back().bridges.front();
  std::size_t bridge = 1;
  while (fleet_at(bridge).topology.options().advertise != first) ++bridge;
  block([=](std::size_t one, std::size_t other) {
    return one == bridge && other > 0 && other < size;
  });
  for (int i = 0; i < 10; ++i, run_for(300ms)) {
    const auto acks = std::make_shared<int>();
    host(0)->node.send_query({.name = "any", .timeout = 3s, .want_acks = true}, node::Scope::fleet,
                             {.on_ack = [acks](std::string_view) { ++*acks; },
                              .on_done = [acks, i] { EXPECT_GE(*acks, 7) << i; },
                              .on_incomplete = [acks](auto, auto) { *acks = 7; }},
                             [](const Error&) {});
  }
  run_for(20s);
}

TEST_F(WholeFleetTest, SurvivorOfAPairServesQueriesWithoutADirectory) {
  detect = "1s";
  ASSERT_TRUE(form("Aabb"));
  cut_power(0);
  run_for(3s);
  int acks = 0;
  std::string incomplete;
  fleet_at(2).requests.send_query(
      {.name = "ask", .timeout = 1s, .want_acks = true},
      {.on_ack = [&](std::string_view) { ++acks; },
       .on_incomplete = [&](std::string_view, std::string_view error) { incomplete = error; }},
      [](const Error&) {});
  run_for(15s);
  EXPECT_EQ(acks, 3);
  EXPECT_EQ(incomplete, "");
}

TEST_F(WholeFleetTest, OnlyLiveMemberOfACellKeepsNoBacklogForItsPeers) {
  detect = "1s";
  ASSERT_TRUE(form("Aaabbb"));
  block([](std::size_t one, std::size_t other) {
    const auto is_cut_off = [](std::size_t port) { return port % size == 1 || port % size == 2; };
    return is_cut_off(one) && !is_cut_off(other);
  });
  run_for(2min);
  fleet_at(3).requests.send_query({.name = "reboot", .timeout = 1s}, {}, [](const Error&) {});
  sim::send_fleet_event(host(3)->member(), "deploy", "");
  run_for(20s);
  ASSERT_EQ(host(0)->seen.size(), 1u);
  std::optional<Stats> stats;
  host(0)->member().commands().request_stats([&](const Stats* result) { stats = *result; });
  ASSERT_TRUE(within(1s, [&] { return stats.has_value(); }));
  EXPECT_EQ(stats->event_queue + stats->query_queue, 0u);
  EXPECT_EQ(stats->membership_age_ms + stats->intent_age_ms, 0u);
  world.links().heal_all();
  run_for(2min);
  EXPECT_TRUE(host(1)->seen.empty() && host(2)->seen.empty());
}

TEST_F(RequestsTest, DefaultTimeoutIsThatOfAFlatClusterOfTheFleet) {
  for (const std::size_t agent : {38, 39, 8, 9}) cluster.power_off(agent);
  run_for(30s);
  std::map<std::size_t, Duration> timeouts;
  for (const std::size_t agent : {4, 14, 34}) {
    cluster.host(agent).event_hook = [&, agent](const Event& event) {
      if (const auto* query = event.as<events::Query>())
        timeouts[agent] = query->deadline - event.at;
    };
  }
  cluster.fleet_node(5).requests.send_query({.name = "any"}, {}, [](const auto&) {});
  run_for(10s);
  EXPECT_EQ(timeouts, (decltype(timeouts){{4, 6400ms}, {14, 6400ms}, {34, 6400ms}}));
}

TEST_F(WholeFleetTest, QueryWaitsForTheSuccessorsOfItsOwnBridges) {
  ASSERT_TRUE(form("Abbbbbbb"));
  std::size_t sender = 0;
  for (std::size_t machine = 1; machine < size; ++machine) {
    if (!fleet_at(machine).topology.bridge_rank()) sender = machine;
  }
  std::vector<std::size_t> bridges;
  for (std::size_t machine = 1; machine < size; ++machine) {
    if (fleet_at(machine).topology.bridge_rank()) bridges.push_back(machine);
  }
  for (const std::size_t bridge : bridges) crash(bridge);
  std::string reason;
  std::set<std::string> acks;
  host(sender)->node.send_query(
      {.name = "any", .want_acks = true}, node::Scope::fleet,
      {.on_ack = [&](std::string_view from) { acks.emplace(from); },
       .on_incomplete = [&](std::string_view, std::string_view text) { reason = text; }},
      [](const Error&) {});
  run_for(20s);
  EXPECT_EQ(reason, "");
  EXPECT_EQ(acks.size(), 5u);
}

TEST_F(RequestsTest, BusyBridgeLeavesFurtherQueriesToTheOthers) {
  int ended = 0;
  for (std::size_t sender = 0; sender < 30; ++sender, run_for(50ms)) {
    cluster.fleet_node(sender).requests.send_query(
        {.name = "any", .nodes = {layout.name_of(35)}, .timeout = 5s},
        {.on_done = [&] { ++ended; },
         .on_incomplete = [this](std::string_view, std::string_view why) { incomplete += why; }},
        [](const Error& error) { EXPECT_EQ(error.text, ""); });
  }
  EXPECT_TRUE(within(10s, [&] { return ended == 30; }));
  EXPECT_EQ(incomplete, "");
}

TEST_F(WholeFleetTest, OnlyBridgeOfACellServesMoreQueriesThanOneMemberMayOpen) {
  ASSERT_TRUE(form("Abbbb"));
  int ended = 0;
  std::string incomplete;
  for (std::size_t query = 0; query < 400; ++query, run_for(20ms)) {
    fleet_at(1 + query % 4)
        .requests.send_query(
            {.name = "any", .timeout = 15s},
            {.on_done = [&] { ++ended; },
             .on_incomplete = [&](std::string_view, std::string_view why) { incomplete = why; }},
            [](const Error& error) { EXPECT_EQ(error.text, ""); });
  }
  EXPECT_TRUE(within(30s, [&] { return ended == 400; }));
  EXPECT_EQ(incomplete, "");
}

// Machine 1 asks, and the members of cell b that are not bridges respond late.
struct DepartingBridgeTest : WholeFleetTest, private sim::Client {
  DepartingBridgeTest() : Client(world) {}
  void SetUp() override {
    ASSERT_TRUE(form("Aabbbbbb"));
    for (std::size_t machine = 2; machine < size; ++machine)
      (fleet_at(machine).topology.bridge_rank() ? bridges : others).push_back(machine);
  }
  void on_event(sim::NodeId node, const Event& event) override {
    const auto* const query = event.as<events::Query>();
    if (query == nullptr || std::ranges::count(others, index_of(node)) == 0) return;
    world.host(node)->member().context().timers.after(delay, [=, this, number = query->number] {
      world.host(node)->member().commands().send(commands::Respond{number, sim::name_of(node)}, {});
    });
  }
  void ask(Duration timeout) {
    host(1)->node.send_query(
        {.name = "slow", .timeout = timeout}, node::Scope::fleet,
        {.on_response = [this](std::string_view, std::string_view) { ++responses; },
         .on_done = [this] { ++done; },
         .on_incomplete = [this](std::string_view cell,
                                 std::string_view why) { incomplete.append(cell).append(why); }},
        [](const Error& error) { EXPECT_EQ(error.text, ""); });
  }
  void depart(sim::Exit how) {
    for (const std::size_t machine : bridges) {
      begin_exit(machine, how, [this](const Error& error) {
        EXPECT_EQ(error.text, "");
        ++exited;
      });
    }
  }

  std::vector<std::size_t> bridges, others;
  Duration delay = 8s;
  int responses = 0, done = 0, exited = 0;
  std::string incomplete;
};

TEST_F(DepartingBridgeTest, QueryCompletesAlthoughItsBridgeDeparts) {
  for (const sim::Exit how : {sim::Exit::leave, sim::Exit::stop}) {
    responses = done = exited = 0;
    ask(10s);
    run_for(100ms);
    depart(how);
    ASSERT_TRUE(within(11s, [&] { return done == 1 && exited == 3; }));
    EXPECT_EQ(responses, 3);
    EXPECT_EQ(incomplete, "");
    for (const std::size_t machine : bridges) boot(machine);
    run_for(1min);
  }
}

TEST_F(DepartingBridgeTest, ContinualQueriesNeitherFailNorDelayTheLeave) {
  delay = 1s;
  int asked = 0;
  for (; asked < 40; ++asked, run_for(150ms)) {
    ask(2s);
    if (asked == 5) depart(sim::Exit::leave);
  }
  EXPECT_EQ(exited, 3);
  ASSERT_TRUE(within(10s, [&] { return done == asked; }));
  EXPECT_EQ(responses, 3 * asked);
  EXPECT_EQ(incomplete, "");
}

TEST_F(DepartingBridgeTest, LongQueryDelaysTheExitOnlyUpToTheLimit) {
  others.pop_back();  // the query awaits its response
  ask(1h);
  run_for(100ms);
  depart(sim::Exit::leave);
  EXPECT_TRUE(within(node::Node::default_collect_max + 1s, [&] { return exited == 3; }));
  ASSERT_TRUE(within(7s, [&] { return !incomplete.empty(); }));
  EXPECT_EQ(responses, 2);
}

}  // namespace
}  // namespace starling::fleet
