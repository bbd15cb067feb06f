#include "core/events/reports.h"

#include <gtest/gtest.h>

#include <set>

#include "tests/support/log_cluster.h"

namespace starling {
namespace {

using namespace std::chrono_literals;
using test::LogCluster;

TEST(Reports, MemberOutsideTheSampleWithMoreThanHalfTheSpeedLosesNothing) {
  constexpr int nodes = 24;
  LogCluster cluster({.nodes = nodes, .configure = [](int, EngineOptions& options) {
                        options.capacity.log_store_bytes = 8u << 20;
                        options.capacity.log_ring_bytes = 1u << 16;
                      }});
  std::set<int> reporters;
  cluster.on_log_message = [&](int from, int, const LogMessage& message) {
    if (std::holds_alternative<LogReport>(message)) reporters.insert(from);
    return true;
  };
  cluster.burst(0, 500, 1'300);
  cluster.run(100ms);
  int slow = 1;
  while (reporters.contains(slow)) ++slow;
  ASSERT_LT(slow, nodes);

  // Without flow control, the slow member would fall behind by 8,000 packets. It retains 5,300.
  for (int node = 0; node < nodes; ++node) cluster.events_per_ms[node] = node == slow ? 3 : 5;
  cluster.burst(0, 20'000, 1'300);
  ASSERT_TRUE(cluster.run_until_delivered(20'500, 8s));
  EXPECT_EQ(cluster.missed(slow), 0u);
  EXPECT_EQ(cluster.stats(0).slowest_reporter, LogCluster::sender_of(slow));
}

TEST(Reports, StoppedMinorityAtMostHalvesTheRate) {
  LogCluster cluster({.nodes = 4});
  cluster.events_per_ms = {{1, 10}, {2, 10}, {3, 0}};
  cluster.burst(0, 20'000, 1'300);
  EXPECT_TRUE(cluster.run_until([&] { return cluster.accounted(1) == 20'000; }, 4s));
}

TEST(Reports, OnlyPeerHoldsTheSenderBackForAsLongAsItIsStopped) {
  LogCluster cluster({.nodes = 2});
  cluster.events_per_ms[1] = 0;
  cluster.burst(0, 10'000, 1'300);
  cluster.run(10s);
  EXPECT_LT(cluster.completions(0).size(), flow_window_total + 1'000);
}

TEST(Reports, OccasionalEventsCauseNoReports) {
  LogCluster cluster;
  for (int i = 0; i < 100; ++i) {
    cluster.burst(0, 1);
    cluster.run(20ms);
  }
  EXPECT_EQ(cluster.counters(0).log_reports_in, 0u);
}

TEST(Reports, StoppedMemberThatIsTheLastReporterDoesNotBlockTheSender) {
  LogCluster cluster({.nodes = 5});
  cluster.events_per_ms[4] = 0;
  cluster.burst(0, 4'000, 1'200);
  cluster.run(5s);
  cluster.burst(0, 1, 100'000);
  EXPECT_TRUE(cluster.run_until([&] { return cluster.accounted(1) == 4'001; }, 260ms));
}

}  // namespace
}  // namespace starling
