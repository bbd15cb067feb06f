#include "node/fleet/event_relay.h"

#include "tests/node/fleet/fixture.h"

namespace starling::fleet {
namespace {

struct EventRelayTest : FleetTest {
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

TEST_F(EventRelayTest, EventsLeaveACellThatLosesAllBridges) {
  expect_series_without_bridges(in_last_cell(sim::FleetRole::ordinary).front());
}

TEST_F(EventRelayTest, EventsEnterACellThatLosesAllBridges) {
  expect_series_without_bridges(15);
}

TEST_F(EventRelayTest, EventsOfALongPartitionArriveAfterItHeals) {
  record(15);
  const std::string sent = send_series(5, [&] { cluster.isolate(1); });
  run_for(2 * EventRelay::retention_time);
  cluster.world().links().heal_all();
  run_for(20s);
  EXPECT_EQ(delivered[15], sent);
}

TEST_F(EventRelayTest, RestartedBridgeDeliversOnlyLaterEvents) {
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

TEST_F(EventRelayTest, BridgeThatEntersTheBackboneWithoutAJoinExchangesEvents) {
  cluster.world().links().add_rule(
      1, {.action = [](auto from, auto, sim::LinkProtocol protocol) {
        const bool is_backbone_join = index_of(from) >= 40 && protocol == sim::LinkProtocol::tcp;
        return is_backbone_join ? sim::LinkAction::reject : sim::LinkAction::pass;
      }});
  cluster.power_off(10);
  cluster.start(10);
  bool exchanged = false;
  const auto joins =
      cluster.fleet_node(10).topology.backbone_joins.add([&](const Contact&) { exchanged = true; });
  cluster.power_off(in_last_cell(sim::FleetRole::bridge).front());  // its successor is announced
  EXPECT_TRUE(within(30s, [&] { return exchanged; }));
}

TEST_F(EventRelayTest, MissingEventsBecomeAGap) {
  record(35);
  for (const std::uint64_t number : {1u, 4u}) {
    const std::string stamp = encode_fields(EventStamp{.sender = 1, .run = 1, .number = number});
    cluster.host(35).member().route(
        {{}, events::User{.name = "e", .payload = as_bytes("x"), .stamp = as_bytes(stamp)}});
  }
  EXPECT_EQ(delivered[35], "x");
  run_for(EventRelay::holdback_time_max + 1s);
  EXPECT_EQ(delivered[35], "xgap2x");
}

TEST_F(EventRelayTest, NewRunWaitsForTheHeldEventsOfTheEarlierOne) {
  record(35);
  for (const auto& [run, number, payload] : {std::tuple(2u, 2u, "a"), {1, 1, "b"}, {1, 2, "c"}}) {
    const std::string stamp = encode_fields(EventStamp{.sender = 1, .run = run, .number = number});
    cluster.host(35).member().route(
        {{}, events::User{.name = "e", .payload = as_bytes(payload), .stamp = as_bytes(stamp)}});
    run_for(1s);
  }
  run_for(EventRelay::holdback_time_max);
  EXPECT_EQ(delivered[35], "gap1abc");
}

TEST_F(EventRelayTest, SendersShareTheRateLimit) {
  record(35);
  for (int i = 0; i < 100; ++i) {
    for (const std::size_t sender : {5u, 15u})
      sim::send_fleet_event(cluster.host(sender).member(), "e", std::string(10'000, 'x'));
  }
  run_for(300ms);
  EXPECT_LT(delivered[35].size(), 1'700'000u);
  EXPECT_TRUE(within(5s, [&] { return delivered[35] == std::string(2'000'000, 'x'); }));
}

TEST_F(EventRelayTest, SaturatingSenderDoesNotStarveAnother) {
  record(35);
  for (int i = 0; i < 60; ++i)
    sim::send_fleet_event(cluster.host(5).member(), "e", std::string(100'000, 'x'));
  run_for(200ms);
  for (int i = 0; i < 200; ++i) sim::send_fleet_event(cluster.host(15).member(), "e", "y");
  run_for(400ms);
  EXPECT_EQ(std::ranges::count(delivered[35], 'y'), 200);
}

TEST_F(EventRelayTest, LargeEventArrivesAndARejectedOneLeavesNoGap) {
  record(35);
  const std::string payload(200'000, 'x');
  sim::send_fleet_event(cluster.host(5).member(), std::string(event_name_bytes_max + 1, 'n'),
                        "rejected");
  sim::send_fleet_event(cluster.host(5).member(), "e", payload);
  EXPECT_TRUE(within(2s, [&] { return delivered[35] == payload; }));
}

}  // namespace
}  // namespace starling::fleet
