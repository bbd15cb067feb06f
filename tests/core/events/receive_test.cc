#include "core/events/receive.h"

#include <gtest/gtest.h>

#include "tests/core/events/log_packets.h"
#include "tests/support/log_cluster.h"

namespace starling {
namespace {

using namespace std::chrono_literals;
using test::LogCluster;

TEST(Receive, NewMemberDeliversOnlyTheEventsAfterItsStart) {
  LogCluster cluster;
  cluster.burst(0, 5'000);
  cluster.run(5s);
  cluster.start(3);
  cluster.run(1ms);
  cluster.burst(0, 10, 600);
  cluster.run(10ms);
  EXPECT_EQ(cluster.delivered(3).size(), 10u);
  EXPECT_TRUE(cluster.is_in_order(3, 5'000));
}

TEST(Receive, PacketThatWaitedDuringAPauseIsRequestedAgain) {
  LogCluster cluster;
  cluster.burst(0, 1);
  cluster.pause(2, 3s);
  EXPECT_TRUE(cluster.run_until_delivered(1, 150ms));  // a log's tail is requested after 100 ms
  EXPECT_EQ(cluster.missed(2), 0u);
  EXPECT_GT(cluster.counters(2).log_packets_stale, 0u);
}

TEST(Receive, PausedMemberPassesNoOldEventToARestartedPeer) {
  LogCluster cluster;
  cluster.burst(0, 1);
  cluster.pause(2, 3s);
  cluster.stop(0);
  cluster.start(1);
  cluster.run(70s);  // a member waits a minute for a log's tail
  for (const test::Delivered& each : cluster.delivered(1)) EXPECT_NE(each.gap, 0u);
  EXPECT_EQ(cluster.accounted(2), 1u);
}

TEST(Receive, EvictedLogIsNotDeliveredAgain) {
  LogCluster cluster({.nodes = 1, .configure = [](int, EngineOptions& options) {
                        options.capacity.logs_max = 16;
                      }});
  std::string record;
  for (std::uint64_t sender = 1; sender <= 17; ++sender) {
    cluster.receive(0, test::one_event_packet({sender, 1}, 1, 0, "x", record), 9);
    cluster.run(100ms);
  }
  EXPECT_EQ(cluster.counters(0).logs_evicted, 1u);
  LogData again = test::one_event_packet({1, 1}, 1, 0, "x", record);
  again.age_ms = 1'690;
  cluster.receive(0, again, 9);
  cluster.receive(0, test::one_event_packet({1, 1}, 1, 1, "next", record), 9);
  cluster.run(1ms);
  ASSERT_EQ(cluster.accounted(0), 18u + 1);  // with the gap for any sender
  EXPECT_EQ(cluster.delivered(0).back().payload, "next");
}

TEST(Receive, PacketThatCouldNotBeRelayedIsDroppedAndCounted) {
  LogCluster cluster({.nodes = 1});
  std::string record;
  cluster.receive(0, test::one_event_packet({7, 1}, 1, 0, std::string(3'000, 'x'), record), 9);
  cluster.run(1ms);
  EXPECT_EQ(cluster.accounted(0), 0u);
  EXPECT_EQ(cluster.counters(0).messages_dropped, 1u);
}

TEST(Receive, BurstOfMoreSendersThanTheTableHoldsLosesNoEventSilently) {
  LogCluster cluster({.nodes = 1, .configure = [](int, EngineOptions& options) {
                        options.capacity.logs_max = 16;
                      }});
  cluster.run(1s);
  std::string record;
  for (std::uint64_t sender = 1; sender <= 100; ++sender) {
    LogData data = test::one_event_packet({sender, 1}, 1, 0, "x", record);
    data.age_ms = 5;
    cluster.receive(0, data, 9);
    cluster.run(1ms);
  }
  EXPECT_EQ(cluster.accounted(0), 100u + 1);  // with the gap for any sender
}

}  // namespace
}  // namespace starling
