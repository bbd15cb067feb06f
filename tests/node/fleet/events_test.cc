#include "node/fleet/events.h"

#include "tests/node/fleet/fixture.h"
#include "tests/node/fleet/whole_fleet.h"

namespace starling::fleet {
namespace {

struct FleetEventsTest : FleetTest {
  // Records the payloads and gaps that `agent` delivers.
  void record(std::size_t agent) {
    cluster.host(agent).event_hook = [this, agent](const Event& event) {
      if (const auto* user = event.as<events::User>()) delivered[agent] += as_text(user->payload);
      if (const auto* gap = event.as<events::Gap>())
        delivered[agent] += "gap" + std::to_string(gap->count);
    };
  }
  // Sends 100 events in five seconds, and returns their payloads.
  std::string send_series(std::size_t sender, const std::function<void()>& fault) {
    std::string sent;
    for (int i = 0; i < 100; ++i) {
      const std::string payload = std::to_string(i) + " ";
      sim::send_fleet_event(cluster.host(sender).member(), "e", payload);
      sent += payload;
      run_for(2ms);
      if (i == 10) fault();
      run_for(48ms);
    }
    return sent;
  }
  void expect_series_without_bridges(std::size_t sender) {
    for (std::size_t agent = 0; agent < 40; ++agent) record(agent);
    cluster.world().network().conditions().loss = 0.02;
    const std::string sent = send_series(sender, [&] {
      for (const std::size_t bridge : in_last_cell(sim::FleetRole::bridge))
        cluster.power_off(bridge);
    });
    run_for(10s);
    for (std::size_t agent = 0; agent < 40; ++agent) {
      if (!cluster.running(agent)) continue;
      ASSERT_EQ(delivered[agent], sent) << agent;
    }
  }
  std::map<std::size_t, std::string> delivered;
};

struct FleetClockTest : WholeFleetTest {
  // Sends an event, and returns its Lamport time at each machine that delivers it.
  std::vector<LamportTime> send(std::size_t sender, const commands::UserEvent& command,
                                Duration wait = 20ms) {
    std::vector<LamportTime> times;
    for (std::size_t machine = 0; machine < cells.size(); ++machine) {
      host(machine)->event_hook = [&](const Event& event) {
        const auto* const user = event.as<events::User>();
        if (user != nullptr && user->name == command.name) times.push_back(user->time);
      };
    }
    host(sender)->member().commands().send(command, {});
    run_for(wait);
    for (std::size_t machine = 0; machine < cells.size(); ++machine) host(machine)->event_hook = {};
    return times;
  }
};

TEST_F(FleetClockTest, FleetEventFollowsEachEventOfASerfCell) {
  serf_cell = 'b';
  ASSERT_TRUE(form("Aabb"));
  for (int i = 0; i < 20; ++i) send(3, {.name = "local"});
  const LamportTime last = send(3, {.name = "last"}, 300ms).at(0);
  EXPECT_GT(send(1, {.name = "fleet", .fleet = true}).at(0), last);
}

TEST_F(FleetClockTest, FleetEventThatEqualsAGossipedOneIsDelivered) {
  ASSERT_TRUE(form("Aabb"));
  ASSERT_EQ(send(3, {.name = "same", .bypass_log = true}, 1s).size(), 2u);
  EXPECT_EQ(send(1, {.name = "same", .fleet = true}, 1s).size(), 4u);
}

TEST_F(FleetClockTest, ClockOfAnotherCellMakesNoGossipedEventTooOld) {
  ASSERT_TRUE(form("Aabb"));
  for (int i = 0; i < 700; ++i) send(1, {.name = "local"});
  const std::string large(2'000, 'x');
  for (const std::size_t sender : {1, 2}) {
    send(sender,
         {.name = "large", .payload = as_bytes(large), .starling_only = true, .fleet = true});
  }
  EXPECT_EQ(send(3, {.name = "gossiped", .bypass_log = true}, 1s).size(), 2u);
}

TEST_F(FleetClockTest, EventsDoNotReturnToASerfCellThatSpansZones) {
  serf_cell = 'd';
  zones = "xyzxyzxy";
  ASSERT_TRUE(form("ABCddd"));
  for (std::size_t sender = 0; sender < cells.size(); ++sender)
    EXPECT_EQ(send(sender, {.name = "fleet", .fleet = true}, 10s).size(), cells.size());
  for (std::size_t machine = 0; machine < cells.size(); ++machine) {
    host(machine)->member().commands().request_stats(
        [](const Stats* stats) { EXPECT_EQ(stats->counters.log_packets_duplicate, 0u); });
    run_for(1s);
  }
}

TEST_F(FleetEventsTest, EventsLeaveACellThatLosesAllBridges) {
  expect_series_without_bridges(in_last_cell(sim::FleetRole::ordinary).front());
}

TEST_F(FleetEventsTest, EventsEnterACellThatLosesAllBridges) {
  expect_series_without_bridges(15);
}

TEST_F(FleetEventsTest, EventsCrossZonesWhoseBackbonePortsAreBlocked) {
  cluster.world().links().add_rule(
      1, {.action = [this](sim::NodeId from, sim::NodeId to, sim::LinkProtocol) {
        const auto zone_of = [this](sim::NodeId port) {
          return layout.zone_name(index_of(port) % layout.agents());
        };
        return index_of(to) >= layout.agents() && zone_of(from) != zone_of(to)
                   ? sim::LinkAction::drop
                   : sim::LinkAction::pass;
      }});
  run_for(2min);
  ASSERT_TRUE(cluster.fleet_node(10).topology.has_lost_backbone());
  for (std::size_t agent = 0; agent < 40; ++agent) record(agent);
  const auto expect_series = [&](const std::function<void()>& fault) {
    delivered.clear();
    const std::string sent = send_series(15, fault);
    run_for(1s);
    for (std::size_t agent = 0; agent < 40; ++agent) {
      if (!cluster.running(agent)) continue;
      ASSERT_EQ(delivered[agent], sent) << agent;
    }
  };
  expect_series([] {});
  expect_series([&] { cluster.power_off(in_last_cell(sim::FleetRole::bridge).front()); });
}

TEST_F(FleetEventsTest, EventsOfALongPartitionArriveAfterItHeals) {
  record(15);
  const std::string sent = send_series(5, [&] { cluster.isolate(1); });
  run_for(2min);
  cluster.world().links().heal_all();
  run_for(20s);
  EXPECT_EQ(delivered[15], sent);
}

// A later packet waits behind the hole, and nothing shows that the sender has failed.
TEST_F(FleetEventsTest, EventLostOnALinkThatThenFailsArrivesAfterItHeals) {
  record(15);
  const auto send = [&](std::string_view payload, Duration wait) {
    sim::send_fleet_event(cluster.host(5).member(), "e", payload);
    run_for(wait);
  };
  const auto is_inside = [&](sim::NodeId node) {
    return layout.zone_of(index_of(node) % layout.agents()) == 1;
  };
  send("a", 1s);
  bool inbound = false;
  cluster.world().links().add_rule(
      1, {.action = [&](sim::NodeId from, sim::NodeId to, sim::LinkProtocol) {
        const bool passes = is_inside(from) == is_inside(to) || (inbound && is_inside(to));
        return passes ? sim::LinkAction::pass : sim::LinkAction::drop;
      }});
  send("b", 300ms);
  inbound = true;
  send("c", 10ms);
  inbound = false;
  run_for(8s);
  cluster.world().links().heal_all();
  run_for(20s);
  EXPECT_EQ(delivered[15], "abc");
}

// The sender's cell sees the failure, and gives the packet up.
TEST_F(FleetEventsTest, LastEventOfAFailedSenderFollowsItsGapInEveryCell) {
  const std::size_t sender = in_last_cell(sim::FleetRole::ordinary).front();
  for (std::size_t agent = 0; agent < 40; ++agent) record(agent);
  const auto send = [&](std::string_view payload, Duration wait) {
    sim::send_fleet_event(cluster.host(sender).member(), "e", payload);
    run_for(wait);
  };
  send("a", 1s);
  bool passes = false;
  cluster.world().links().add_rule(
      1, {.action = [&](sim::NodeId from, sim::NodeId, sim::LinkProtocol) {
        return passes || index_of(from) != sender ? sim::LinkAction::pass : sim::LinkAction::drop;
      }});
  send("b", 2ms);
  passes = true;
  send("c", 2ms);
  cluster.power_off(sender);
  delivered.erase(sender);
  run_for(20s);
  for (const auto& [agent, events] : delivered) EXPECT_EQ(events, "agap1c") << agent;
}

TEST_F(FleetEventsTest, RestartedBridgeDeliversOnlyLaterEvents) {
  const std::size_t bridge = in_last_cell(sim::FleetRole::bridge).front();
  sim::send_fleet_event(cluster.host(15).member(), "e", "before");
  run_for(1s);
  cluster.power_off(bridge);
  run_for(2s);
  cluster.start(bridge);
  record(bridge);
  run_for(6s);
  sim::send_fleet_event(cluster.host(15).member(), "e", "after");
  run_for(1s);
  EXPECT_EQ(delivered[bridge], "after");
}

TEST_F(FleetEventsTest, PausedBridgePassesNoOldEventToARestartedMember) {
  const std::size_t inside = in_last_cell(sim::FleetRole::ordinary).front();
  const auto bridges = in_last_cell(sim::FleetRole::bridge);
  for (const std::size_t paused : bridges) {
    const auto ports = {sim::node_id(paused), sim::node_id(layout.agents() + paused)};
    record(inside);
    for (const sim::NodeId port : ports) cluster.world().pause(port);
    sim::send_fleet_event(cluster.host(15).member(), "e", "deploy");
    run_for(5s);
    cluster.power_off(inside);
    cluster.start(inside);
    record(inside);
    run_for(3s);
    for (const sim::NodeId port : ports) cluster.world().resume(port);
    run_for(30s);
    EXPECT_EQ(std::exchange(delivered[inside], {}), "deploy") << paused;
  }
}

TEST_F(FleetEventsTest, SendersShareTheRateLimit) {
  record(35);
  for (int i = 0; i < 100; ++i) {
    for (const std::size_t sender : {5u, 15u})
      sim::send_fleet_event(cluster.host(sender).member(), "e", std::string(10'000, 'x'));
  }
  run_for(300ms);
  EXPECT_LT(delivered[35].size(), 1'700'000u);
  EXPECT_TRUE(within(5s, [&] { return delivered[35] == std::string(2'000'000, 'x'); }));
}

TEST_F(FleetEventsTest, SaturatingSenderDoesNotStarveAnother) {
  record(35);
  for (int i = 0; i < 60; ++i)
    sim::send_fleet_event(cluster.host(5).member(), "e", std::string(100'000, 'x'));
  run_for(200ms);
  for (int i = 0; i < 200; ++i) sim::send_fleet_event(cluster.host(15).member(), "e", "y");
  run_for(400ms);
  EXPECT_EQ(std::ranges::count(delivered[35], 'y'), 200);
}

TEST_F(FleetEventsTest, LargeEventArrivesAndARejectedOneLeavesNoGap) {
  record(35);
  const std::string payload(200'000, 'x');
  sim::send_fleet_event(cluster.host(5).member(), std::string(event_name_bytes_max + 1, 'n'),
                        "rejected");
  sim::send_fleet_event(cluster.host(5).member(), "e", payload);
  EXPECT_TRUE(within(2s, [&] { return delivered[35] == payload; }));
}

TEST_F(FleetEventsTest, OnlyEventOfASenderPassesBridgesThatLostPower) {
  const std::size_t inside = in_last_cell(sim::FleetRole::ordinary).front();
  for (const std::size_t bridge : in_last_cell(sim::FleetRole::bridge)) cluster.power_off(bridge);
  for (const std::size_t agent : {15uz, inside}) {
    record(agent);
    sim::send_fleet_event(cluster.host(agent).member(), "e", std::string(100'000, 'x'));
  }
  EXPECT_TRUE(
      within(20s, [&] { return delivered[15].size() + delivered[inside].size() == 400'000; }));
}

TEST_F(FleetEventsTest, EventPassesBridgesThatStartedAfterIt) {
  const std::size_t inside = in_last_cell(sim::FleetRole::ordinary).front();
  const auto bridges = in_last_cell(sim::FleetRole::bridge);
  record(inside);
  cluster.isolate(layout.zone_of(inside));
  sim::send_fleet_event(cluster.host(15).member(), "e", "deploy");
  for (const std::size_t bridge : bridges) {
    run_for(15s);
    cluster.power_off(bridge);
    cluster.start(bridge);
    record(bridge);
  }
  ASSERT_EQ(delivered[inside], "");
  cluster.world().links().heal_all();
  run_for(1min);
  EXPECT_EQ(delivered[inside], "deploy");
  for (const std::size_t bridge : bridges) EXPECT_EQ(delivered[bridge], "");
}

TEST_F(FleetEventsTest, EachOfManyEventsBeyondTheStoreIsDeliveredOrCountedInAGap) {
  std::map<std::size_t, std::uint64_t> accounted;
  for (std::size_t agent = 0; agent < 40; ++agent) {
    cluster.host(agent).event_hook = [&, agent](const Event& event) {
      accounted[agent] += event.as<events::User>() != nullptr;
      if (const auto* gap = event.as<events::Gap>()) accounted[agent] += gap->count;
    };
  }
  for (std::size_t sender = 0; sender < 19; ++sender)
    sim::send_fleet_event(cluster.host(sender).member(), "e", std::string(100'000, 'x'));
  run_for(90s);
  for (std::size_t agent = 0; agent < 40; ++agent) EXPECT_EQ(accounted[agent], 19u) << agent;
}

TEST(FleetEvents, LargestEventArrivesAlthoughTheBridgesFailDuringIt) {
  const sim::FleetLayout layout{
      .cells = 2, .cell_size = 8, .compress = false, .default_logs = true};
  sim::FleetCluster cluster(layout, 1);
  ASSERT_TRUE(cluster.form());
  std::vector<std::size_t> bridges, others;
  std::size_t deliveries = 0;
  for (std::size_t agent = 0; agent < layout.agents(); ++agent) {
    (cluster.bridge_rank(agent) ? bridges : others).push_back(agent);
    cluster.host(agent).event_hook = [&](const Event& event) {
      deliveries += event.as<events::User>() != nullptr && event.as<events::User>()->fleet;
    };
  }
  const std::size_t sender = others.back();
  sim::send_fleet_event(cluster.host(sender).member(), "e",
                        std::string(event_bytes_upper - 1, 'x'));
  const auto has_forwarded = [&](std::size_t agent) {
    return layout.cell_of(agent) == 0 && cluster.usage(agent).bytes > 8'000'000;
  };
  ASSERT_TRUE(cluster.await(5s, 1ms, [&] { return std::ranges::any_of(bridges, has_forwarded); }));
  ASSERT_EQ(deliveries, 0u);
  for (const std::size_t bridge : bridges) cluster.power_off(bridge);
  cluster.await(90s, 100ms, [&] { return deliveries == others.size(); });
  EXPECT_EQ(deliveries, others.size());
}

TEST_F(FleetEventsTest, EventForTheCellStaysInIt) {
  for (const std::size_t agent : {16, 35}) record(agent);
  for (const bool fleet : {true, false, true}) {
    cluster.host(15).member().commands().send(
        commands::UserEvent{.name = "e", .payload = as_bytes(fleet ? "f" : "c"), .fleet = fleet},
        {});
  }
  run_for(10s);
  std::ranges::sort(delivered[16]);
  EXPECT_EQ(delivered[16], "cff");
  EXPECT_EQ(delivered[35], "ff");
}

TEST_F(WholeFleetTest, EventOfAPartitionPassesBridgesThatHaveResumedFromTheirCheckpoints) {
  has_disks = true;
  ASSERT_TRUE(form("Aabbbbbb"));
  std::vector<std::size_t> bridges, others;
  for (std::size_t machine = 2; machine < size; ++machine)
    (fleet_at(machine).topology.bridge_rank() ? bridges : others).push_back(machine);
  std::size_t events = 0, gaps = 0;
  host(1)->event_hook = [&](const Event& event) {
    const auto* user = event.as<events::User>();
    events += user != nullptr && user->name == "deploy";
    gaps += event.as<events::Gap>() != nullptr;
  };
  cut_off(2);
  run_for(4s);
  member::Member& sender = host(others.front())->member();
  std::make_shared<member::Outbox>(sender.context(), nullptr)->send({.name = "deploy"});
  sender.commands().flush();
  run_for(2s);
  for (const std::size_t bridge : bridges)
    begin_exit(bridge, node::Exit::stop, [](const Error&) {});
  ASSERT_TRUE(within(1min, [&] { return world.running_nodes().size() == size - bridges.size(); }));
  for (const std::size_t bridge : bridges) boot(bridge);
  run_for(30s);
  world.links().heal_all();
  run_for(90s);
  EXPECT_EQ(events, 1u);
  EXPECT_EQ(gaps, 0u);
  host(1)->event_hook = {};
}

}  // namespace
}  // namespace starling::fleet
