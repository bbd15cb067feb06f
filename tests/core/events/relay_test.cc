#include "core/events/relay.h"

#include <gtest/gtest.h>

#include "tests/support/log_cluster.h"

namespace starling {
namespace {

using namespace std::chrono_literals;
using test::LogCluster;

TEST(Relay, EachMemberReceivesOneCopyAndEachZoneIsEnteredOnce) {
  LogCluster cluster({.nodes = 60, .zones = 4});
  int copies = 0, crossings = 0;
  cluster.on_log_message = [&](int from, int to, const LogMessage& message) {
    copies += std::holds_alternative<LogData>(message);
    crossings += std::holds_alternative<LogData>(message) && from % 4 != to % 4;
    return true;
  };
  cluster.burst(0, 1);
  ASSERT_TRUE(cluster.run_until_delivered(1, 3ms));
  cluster.run(500ms);
  EXPECT_EQ(copies, 59);
  EXPECT_EQ(crossings, 3);
}

TEST(Relay, DeadRelayIsReplacedAfterOneTimeout) {
  LogCluster cluster({.nodes = 60});
  std::map<int, int> children;
  cluster.on_log_message = [&](int from, int, const LogMessage& message) {
    if (from != 0) children[from] += std::holds_alternative<LogData>(message);
    return true;
  };
  cluster.burst(0, 1);
  cluster.run(100ms);
  const auto busiest =
      std::ranges::max_element(children, {}, [](auto& each) { return each.second; });
  ASSERT_GT(busiest->second, 3);
  cluster.stop(busiest->first);
  cluster.burst(0, 1);
  EXPECT_TRUE(cluster.run_until_delivered(2, 15ms));
}

TEST(Relay, RelayBehindASlowLinkIsReplaced) {
  LogCluster cluster({.nodes = 7, .zones = 2});
  int relay = 0;
  Instant next_passes{};
  cluster.on_log_message = [&](int from, int to, const LogMessage& message) {
    if (!std::holds_alternative<LogData>(message)) return true;
    if (relay == 0 && from == 0 && to % 2 == 1) relay = to;
    if (to != relay || relay == 0) return true;
    if (cluster.now() + 20ms < next_passes) return false;
    next_passes = std::max(next_passes, cluster.now()) + 1ms;
    return true;
  };
  cluster.events_per_ms = {{2, 10}, {4, 10}, {6, 10}};
  cluster.burst(0, 12'000, 1'300);
  cluster.run(4s);
  EXPECT_LT(cluster.accounted(relay), 5'000u);
  EXPECT_EQ(cluster.accounted(relay == 1 ? 3 : 1), 12'000u);
}

TEST(Relay, LostLastPacketIsResent) {
  LogCluster cluster;
  cluster.burst(0, 1);
  cluster.run(1ms);
  int lost = 0;
  cluster.on_log_message = [&](int, int to, const LogMessage&) { return to != 1 || ++lost > 1; };
  cluster.burst(0, 1);
  EXPECT_TRUE(cluster.run_until_delivered(2, 8ms));
  EXPECT_EQ(lost, 2);
}

TEST(Relay, SilentChildIsAbandonedAndCounted) {
  LogCluster cluster;
  cluster.stop(1);
  cluster.burst(0, 1);
  cluster.run(900ms);
  EXPECT_EQ(cluster.counters(0).log_ack_timeouts, tree_attempts_max);
  EXPECT_EQ(cluster.counters(0).log_children_abandoned, 1u);
}

TEST(Relay, LongLinkCarriesAFlowWindowPerRoundTrip) {
  LogCluster cluster({.nodes = 2, .latency = 50ms});
  cluster.burst(0, 10'000, 1'300);
  EXPECT_TRUE(cluster.run_until_delivered(10'000, 2'500ms));
  EXPECT_LT(cluster.counters(1).log_packets_duplicate, 100u);
}

TEST(Relay, RelayThatLagsBeyondTheRetainedPacketsIsReplaced) {
  LogCluster cluster({.nodes = 8, .zones = 4, .configure = [](int, EngineOptions& options) {
                        options.capacity.log_store_bytes = 4u << 20;
                      }});
  Instant next_passes{};
  cluster.on_log_message = [&](int from, int to, const LogMessage& message) {
    if (to % 4 != 3 || from % 4 == 3 || !std::holds_alternative<LogData>(message)) return true;
    if (cluster.now() + 20ms < next_passes) return false;
    next_passes = std::max(next_passes, cluster.now()) + 500us;
    return true;
  };
  for (int i = 0; i < 200; ++i) {
    cluster.burst(0, 200, 1'200);
    cluster.run(10ms);
  }
  ASSERT_TRUE(cluster.run_until_delivered(40'000, 20s));
  EXPECT_TRUE(cluster.is_in_order(3));
  EXPECT_EQ(cluster.missed(1), 0u);
}

TEST(Relay, ReplayedOldPacketDoesNotResendTheLog) {
  LogCluster cluster({.nodes = 30});
  LogId log;
  int packets = 0;
  cluster.on_log_message = [&](int, int, const LogMessage& message) {
    if (const auto* const data = std::get_if<LogData>(&message)) log = data->log, ++packets;
    return true;
  };
  cluster.burst(0, 200, 1'200);
  cluster.run(3s);
  packets = 0;
  cluster.receive(1, LogData{.log = log}, 99);
  cluster.run(200ms);
  EXPECT_LT(packets, 2 * 30);
}

}  // namespace
}  // namespace starling
