#include "core/events/deliver.h"

#include <gtest/gtest.h>

#include "tests/core/events/log_packets.h"
#include "tests/support/log_cluster.h"

namespace starling {
namespace {

using namespace std::chrono_literals;
using test::LogCluster;

TEST(Deliver, StoppedApplicationReceivesExactGaps) {
  LogCluster cluster({.nodes = 4, .configure = [](int, EngineOptions& options) {
                        options.capacity.log_store_bytes = 1u << 20;
                        options.capacity.log_ring_bytes = 1u << 16;
                      }});
  cluster.events_per_ms[3] = 0;
  cluster.burst(0, 2'000, 3'000);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.accounted(1) == 2'000; }, 5s));
  cluster.events_per_ms.clear();
  ASSERT_TRUE(cluster.run_until_delivered(2'000, 1s));
  EXPECT_EQ(cluster.accounted(3), 2'000u);
  EXPECT_GT(cluster.missed(3), 1'000u);
  EXPECT_TRUE(cluster.is_in_order(3));
}

TEST(Deliver, NewRunWaitsForTheHoleOfTheEarlierRun) {
  LogCluster cluster({.nodes = 1});
  std::string record;
  cluster.receive(0, test::one_event_packet({7, 1}, 1, 1, "1 ", record), 9);
  cluster.receive(0, test::one_event_packet({7, 2}, 2, 0, "2 ", record), 9);
  cluster.run(100ms);
  EXPECT_EQ(cluster.accounted(0), 0u);
  cluster.receive(0, test::one_event_packet({7, 1}, 1, 0, "0 ", record), 9);
  ASSERT_TRUE(cluster.run_until_delivered(3, 100ms));
  EXPECT_TRUE(cluster.is_in_order(0));
}

TEST(Deliver, EventOfAnEarlierRunBecomesAGapAfterTheNewRunHasStarted) {
  LogCluster cluster({.nodes = 1});
  std::string record;
  cluster.receive(0, test::one_event_packet({7, 2}, 2, 0, "new", record), 9);
  cluster.run(1ms);
  cluster.receive(0, test::one_event_packet({7, 1}, 1, 0, "old", record), 9);
  ASSERT_TRUE(cluster.run_until_delivered(2, 6s));
  EXPECT_EQ(cluster.delivered(0).back().gap, 1u);
}

TEST(Deliver, EarlierRunThatWaitedForALowerEpochBecomesAGap) {
  LogCluster cluster({.nodes = 1});
  std::string record;
  cluster.receive(0, test::one_event_packet({7, 2}, 1, 1, "new", record), 9);
  LogData old = test::one_event_packet({7, 1}, 9, 0, "old", record);
  old.age_ms = 5;
  cluster.receive(0, old, 9);
  cluster.run(1ms);
  cluster.receive(0, test::one_event_packet({7, 2}, 1, 0, "new", record), 9);
  ASSERT_TRUE(cluster.run_until_delivered(3, 6s));
  EXPECT_EQ(cluster.delivered(0).back().gap, 1u);
}

TEST(Deliver, PauseDoesNotEndTheWaitForAHigherEpoch) {
  LogCluster cluster({.nodes = 1});
  std::string record;
  cluster.receive(0, test::one_event_packet({7, 1}, 1, 0, "0 ", record), 9);
  cluster.run(1ms);
  cluster.receive(0, test::one_event_packet({7, 2}, 1, 0, "1 ", record), 9);
  cluster.run(1ms);
  cluster.pause(0, 6s);
  cluster.run(1s);
  cluster.receive(0, test::one_event_packet({7, 2}, 2, 1, "2 ", record), 9);
  ASSERT_TRUE(cluster.run_until_delivered(3, 1s));
  EXPECT_EQ(cluster.missed(0), 0u);
}

TEST(Deliver, MemberThatMissedTheEndOfARunFetchesItBeforeTheNextRun) {
  LogCluster cluster;
  cluster.send(0, LogCluster::numbered(0, 600));
  cluster.run(100ms);
  cluster.on_log_message = [](int, int to, const LogMessage&) { return to != 2; };
  cluster.send(0, LogCluster::numbered(1, 600));
  cluster.run(1ms);
  cluster.start(0);
  cluster.run(1ms);
  cluster.on_log_message = {};
  cluster.send(0, LogCluster::numbered(2, 600));
  ASSERT_TRUE(cluster.run_until([&] { return cluster.accounted(2) == 3; }, 200ms));
  EXPECT_TRUE(cluster.is_in_order(2));
  EXPECT_EQ(cluster.missed(2), 0u);
}

}  // namespace
}  // namespace starling
