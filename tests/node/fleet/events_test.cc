#include "node/fleet/events.h"

#include "tests/node/fleet/fixture.h"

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

TEST_F(FleetEventsTest, EventsLeaveACellThatLosesAllBridges) {
  expect_series_without_bridges(in_last_cell(sim::FleetRole::ordinary).front());
}

TEST_F(FleetEventsTest, EventsEnterACellThatLosesAllBridges) {
  expect_series_without_bridges(15);
}

TEST_F(FleetEventsTest, EventsOfALongPartitionArriveAfterItHeals) {
  record(15);
  const std::string sent = send_series(5, [&] { cluster.isolate(1); });
  run_for(2min);
  cluster.world().links().heal_all();
  run_for(20s);
  EXPECT_EQ(delivered[15], sent);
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

}  // namespace
}  // namespace starling::fleet
