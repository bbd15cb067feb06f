// Sender logs in clusters of production engines: flow control, congestion control, zones, and the
// interaction with Serf's event buffer.
#include <gtest/gtest.h>

#include "sim/workloads/broadcast_workload.h"
#include "sim/world/probe.h"
#include "tests/sim/nodes.h"

namespace starling::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

class SenderLogCluster : public testing::Test {
 protected:
  static constexpr std::size_t kilobyte = 1'000;

  // The links are equal, so that members differ in speed only where a test limits them.
  static WorldOptions cluster(std::size_t nodes) {
    WorldOptions options = probed_world({.nodes = nodes}, 1);
    options.latency = {.floor_min = std::chrono::microseconds(200),
                       .floor_max = std::chrono::microseconds(200),
                       .jitter_max = Duration::zero()};
    options.detect_tag = "1s";
    return options;
  }
  void start(const WorldOptions& options) {
    workload_.reset();
    world_.emplace(options);
    workload_.emplace(*world_, Random(1));
    delivered_.assign(options.nodes, 0);
    world_->add_listener([this](Instant, NodeId node, const Event& event) {
      if (event.as<events::User>() != nullptr) ++delivered_[index_of(node)];
    });
    Random random(1);
    settle(*world_, random);
    world_->run_until(world_->now() + seconds(3));
  }
  // Sends events of one kilobyte from node a. Returns their rate at `node` in bytes per second.
  double rate_at(NodeId node, std::size_t events) {
    const Instant begin = world_->now();
    const std::size_t goal = delivered_[index_of(node)] + events;
    workload_->send(a, {.events = events, .payload_bytes = kilobyte});
    EXPECT_TRUE(
        world_->run_until(begin + seconds(60), [&] { return delivered_[index_of(node)] == goal; }));
    const double rate = static_cast<double>(events * kilobyte) /
                        std::chrono::duration<double>(world_->now() - begin).count();
    RecordProperty("bytes_per_second", std::to_string(rate));
    return rate;
  }
  // Lets the application of each node read the given number of log events per millisecond.
  void limit_consumers(std::vector<std::size_t> events_per_ms) {
    speeds_ = credits_ = std::move(events_per_ms);
    world_->add_listener([this](Instant, NodeId node, const Event& event) {
      if (event.as<events::User>() == nullptr) return;
      if (--credits_[index_of(node)] == 0) world_->pause_logs(node, true);
    });
    refill_credits();
  }
  void refill_credits() {
    for (const NodeId node : world_->all_nodes()) {
      if (credits_[index_of(node)] == 0) world_->pause_logs(node, false);
    }
    credits_ = speeds_;
    world_->at_instant(world_->now() + milliseconds(1), [this] { refill_credits(); });
  }
  void expect_no_violation() {
    workload_->expect_all(seconds(120));
    for (const Violation& each : world_->checkers().violations().kept()) {
      ADD_FAILURE() << to_text(each.rule) << " at " << name_of(each.observer) << ": " << each.text;
    }
  }

  std::optional<World> world_;
  std::optional<BroadcastWorkload> workload_;
  std::vector<std::size_t> delivered_, speeds_, credits_;  // by node
};

TEST_F(SenderLogCluster, BurstLeavesEventOfAnotherMemberInSerfsBuffer) {
  start(cluster(4));
  constexpr NodeId late{3};
  world_->stop(late, false);
  ASSERT_TRUE(world_->send_user_event(b, "earlier", "payload"));
  world_->run_until(world_->now() + milliseconds(100));
  rate_at(c, 5'000);
  // Only Serf's buffer holds the event for a member that starts now.
  world_->start(late);
  world_->run_until(world_->now() + seconds(5));
  EXPECT_EQ(world_->checkers().serf().deliveries(late, "earlier"), 1u);
  expect_no_violation();
}

TEST_F(SenderLogCluster, PayloadCrossesToEachZoneOnce) {
  WorldOptions options = cluster(24);
  options.zones = 4;
  options.compress = false;
  start(options);
  constexpr std::size_t payload_bytes = 200'000;
  std::vector<std::size_t> entered(options.zones);
  world_->set_packet_hook([&](NodeId from, const Endpoint& to, Bytes bytes) {
    const std::size_t zone = index_of(*node_at(to, options.nodes)) % options.zones;
    // Only the packets of the event are this large.
    if (bytes.size() > 500 && index_of(from) % options.zones != zone) entered[zone] += bytes.size();
  });
  workload_->rule_out_faults();
  workload_->send(a, {.payload_bytes = payload_bytes});
  expect_no_violation();
  EXPECT_EQ(entered[0], 0u);
  for (std::size_t zone = 1; zone < options.zones; ++zone) {
    EXPECT_GE(entered[zone], payload_bytes);
    EXPECT_LE(entered[zone], payload_bytes * 11 / 10);
  }
}

TEST_F(SenderLogCluster, SlowUplinkIsUsedWellWithoutFalseFailures) {
  constexpr double uplink = 2e6;
  // The queues hold 10 ms and 2 s. A full queue of the second kind would make probes fail.
  for (const std::size_t queue_bytes : {20'000u, 4'000'000u}) {
    SCOPED_TRACE(queue_bytes);
    start(cluster(3));
    world_->network().add_bottleneck({.carries = [](NodeId from, NodeId) { return from == a; },
                                      .bytes_per_second = static_cast<std::uint64_t>(uplink),
                                      .queue_bytes = queue_bytes});
    workload_->rule_out_faults();
    EXPECT_GE(2 * rate_at(c, 6'000), 0.7 * uplink);
    expect_no_violation();
  }
}

TEST_F(SenderLogCluster, LongLinkIsUsedWellWithoutFalseFailures) {
  WorldOptions options = cluster(4);
  options.zones = 2;
  options.latency.sampler = [](NodeId from, NodeId to, Random&) -> Duration {
    return index_of(from) % 2 == index_of(to) % 2 ? std::chrono::microseconds(200)
                                                  : milliseconds(50);
  };
  start(options);
  constexpr double link = 5e6;  // the round trip of 100 ms holds 500 KB
  world_->network().add_bottleneck(
      {.carries = [](NodeId from, NodeId to) { return index_of(from) % 2 < index_of(to) % 2; },
       .bytes_per_second = static_cast<std::uint64_t>(link),
       .queue_bytes = 500'000});
  workload_->rule_out_faults();
  EXPECT_GE(rate_at(b, 30'000), 0.6 * link);
  expect_no_violation();
}

TEST_F(SenderLogCluster, RelaysWithSlowLinksDelayNoOtherMember) {
  for (const std::size_t queue_bytes : {5'000u, 200'000u}) {
    SCOPED_TRACE(queue_bytes);
    WorldOptions options = cluster(40);
    options.zones = 3;
    options.compress = false;
    start(options);
    std::vector<std::size_t> relayed(options.nodes);
    world_->set_packet_hook([&](NodeId from, const Endpoint&, Bytes bytes) {
      relayed[index_of(from)] += from != a && bytes.size() > kilobyte;
    });
    rate_at(b, 1);
    world_->run_until(world_->now() + seconds(1));
    world_->set_packet_hook({});
    std::vector<NodeId> nodes = world_->all_nodes();
    std::ranges::stable_sort(nodes, std::greater(),
                             [&](NodeId node) { return relayed[index_of(node)]; });
    for (const NodeId slow : std::span(nodes).first(3)) {
      ASSERT_GT(relayed[index_of(slow)], 0u);
      world_->network().add_bottleneck({.carries = [slow](NodeId, NodeId to) { return to == slow; },
                                        .bytes_per_second = 32'000,
                                        .queue_bytes = queue_bytes});
    }
    constexpr std::size_t per_second = 100;
    std::size_t behind_max = 0;
    for (std::size_t sent = 2; sent < 30 * per_second; ++sent) {
      workload_->send(a, {.payload_bytes = kilobyte});
      world_->run_until(world_->now() + milliseconds(1'000) / per_second);
      for (const NodeId healthy : std::span(nodes).subspan(3))
        behind_max = std::max(behind_max, sent - delivered_[index_of(healthy)]);
    }
    RecordProperty("events_behind_max", std::to_string(behind_max));
    EXPECT_LT(behind_max, 5 * per_second);
    expect_no_violation();
  }
}

TEST_F(SenderLogCluster, EachOfSuccessiveSlowRelaysIsReplacedInTime) {
  WorldOptions options = cluster(8);
  options.zones = 2;
  options.compress = false;
  // A packet is always in flight between the zones.
  options.latency.sampler = [](NodeId from, NodeId to, Random&) -> Duration {
    return milliseconds(index_of(from) % 2 == index_of(to) % 2 ? 1 : 10);
  };
  start(options);
  std::optional<NodeId> relay, slow;
  world_->set_packet_hook([&](NodeId from, const Endpoint& to, Bytes bytes) {
    const NodeId child = *node_at(to, options.nodes);
    if (from == a && index_of(child) % 2 == 1 && bytes.size() > kilobyte) relay = child;
  });
  world_->network().add_bottleneck({.carries = [&](NodeId, NodeId to) { return to == slow; },
                                    .bytes_per_second = 32'000,
                                    .queue_bytes = 5'000});
  constexpr std::size_t per_second = 100, period = 12 * per_second;
  for (std::size_t sent = 1; sent < 6 * period; ++sent) {
    if (sent % period == per_second) slow = relay;
    workload_->send(a, {.payload_bytes = kilobyte});
    world_->run_until(world_->now() + milliseconds(1'000) / per_second);
    ASSERT_LT(sent - std::max({delivered_[1], delivered_[3], delivered_[5]}), 5 * per_second)
        << sent;
  }
}

TEST_F(SenderLogCluster, MemberWithHalfTheMedianSpeedLosesNothing) {
  WorldOptions options = cluster(5);
  options.log_store_bytes = 4u << 20;
  start(options);
  // The guarantee holds from half the median speed plus 1 MB/s.
  limit_consumers({10, 10, 6, 10, 10});
  workload_->rule_out_faults();
  EXPECT_GE(rate_at(c, 30'000), 0.9 * 6e6);
  expect_no_violation();
}

TEST_F(SenderLogCluster, StoppedMinorityAtMostHalvesTheRate) {
  WorldOptions options = cluster(5);
  options.log_store_bytes = 4u << 20;
  start(options);
  limit_consumers({10, 10, 10, 10, 10});
  const double unhindered = rate_at(b, 10'000);
  // One consumer stops reading, and one process is suspended.
  constexpr NodeId suspended{3};
  world_->set_application_slow(c, true);
  world_->pause(suspended);
  EXPECT_GE(rate_at(b, 20'000), 0.5 * unhindered);
  world_->set_application_slow(c, false);
  world_->resume(suspended);
  expect_no_violation();
  EXPECT_GT(world_->report()[Count::event_gaps], 0u);
}

TEST_F(SenderLogCluster, LaggingConsumerHalvesTheRateAndItsMemberDeliversAll) {
  for (const auto& [nodes, lagging] : {std::pair(2u, a), {2u, b}, {40u, NodeId{39}}}) {
    WorldOptions options = cluster(nodes);
    options.log_store_bytes = 1u << 20;
    options.adjust_engine = [](NodeId, EngineOptions& engine) {
      engine.events.bytes_per_second_max = 3'000'000;
    };
    start(options);
    workload_->rule_out_faults();
    world_->set_consumer_lag(lagging, true);
    EXPECT_NEAR(rate_at(lagging, 6'000), 1.9e6, 0.5e6) << nodes;
    world_->set_consumer_lag(lagging, false);
    EXPECT_GT(rate_at(lagging, 3'000), 2.6e6) << nodes;
    expect_no_violation();
  }
}

TEST_F(SenderLogCluster, SenderKeepsToItsByteRate) {
  constexpr double limit = 500'000;
  WorldOptions options = cluster(3);
  options.adjust_engine = [](NodeId, EngineOptions& engine) {
    engine.events.bytes_per_second_max = static_cast<std::uint64_t>(limit);
  };
  start(options);
  workload_->rule_out_faults();
  EXPECT_NEAR(rate_at(b, 5'000), limit, 0.1 * limit);
  expect_no_violation();
}

TEST_F(SenderLogCluster, LargestEventPassesThroughSmallerStore) {
  WorldOptions options = cluster(3);
  options.log_store_bytes = 4u << 20;
  start(options);
  workload_->rule_out_faults();
  workload_->send(a, {.payload_bytes = 16u << 20});
  expect_no_violation();
  EXPECT_EQ(delivered_, std::vector<std::size_t>(3, 1));
}

TEST_F(SenderLogCluster, BurstWithExplicitStopRuleLosesNothing) {
  constexpr std::size_t events = 1'500;  // three times Serf's buffer
  for (std::uint8_t kind = 1; kind < stop_kinds; ++kind) {
    const StopRule rule{.kind = StopKind{kind}};
    SCOPED_TRACE(to_text(rule));
    start(cluster(8));
    workload_->rule_out_faults();
    workload_->send(a, {.events = events, .gossip = rule});
    expect_no_violation();
    world_->run_until(world_->now() + seconds(5));
    EXPECT_EQ(delivered_, std::vector<std::size_t>(8, events));
  }
}

}  // namespace
}  // namespace starling::sim
