// Each invariant must be reported for fabricated input that violates it, and not for valid input.
#include "sim/world/api_checker.h"

#include <gtest/gtest.h>

#include "tests/sim/nodes.h"

namespace starling::sim {
namespace {

class ApiCheckerTest : public testing::Test {
 protected:
  void expect_only(Rule rule) {
    ASSERT_EQ(violations_.count(), 1U);
    EXPECT_EQ(violations_.kept()[0].rule, rule);
  }
  void stats() { checker_.on_stats(now_, a, stats_, expected_); }

  EngineOptions options_{.capacity = {.hosted_max = 1}};
  Violations violations_;
  ApiChecker checker_{ApplicationLimits::of(options_), 4, violations_};
  Instant now_{std::chrono::seconds(5)};
  Stats stats_{};
  ExpectedCounts expected_;
};

TEST_F(ApiCheckerTest, AcceptsConsistentStats) {
  checker_.on_start(a);
  checker_.on_command(a, 7);
  EXPECT_EQ(checker_.incomplete(a, 7), 1U);
  EXPECT_EQ(checker_.incomplete(a, 6), 0U);
  checker_.on_completion(now_, a, 7);
  EXPECT_EQ(checker_.incomplete(a, 7), 0U);
  stats_.nodes = expected_.nodes = 4;
  stats_.members = expected_.members = 4;
  stats_.membership_queue = 5;
  stats();
  checker_.on_packet(now_, a, 1232);
  checker_.on_polls(now_, a, 3);
  EXPECT_EQ(violations_.count(), 0U);
}

TEST_F(ApiCheckerTest, ReportsDuplicateOrUnrequestedCompletion) {
  checker_.on_completion(now_, a, 1);
  expect_only(Rule::unexpected_completion);
  checker_.on_command(a, 2);
  checker_.on_completion(now_, a, 2);
  checker_.on_completion(now_, a, 2);
  EXPECT_EQ(violations_.count(), 2U);
}

TEST_F(ApiCheckerTest, ReportsDecreasingClock) {
  stats_.event_time = 9;
  stats();
  stats_.event_time = 8;
  stats();
  expect_only(Rule::clock_decreased);
}

TEST_F(ApiCheckerTest, ReportsDecreasingLocalIncarnation) {
  stats_.incarnation = 3;
  stats();
  stats_.incarnation = 2;
  stats();
  expect_only(Rule::incarnation_decreased);
  checker_.on_start(a);  // a restart resets the incarnation
  stats_.incarnation = 1;
  stats();
  EXPECT_EQ(violations_.count(), 1U);
}

TEST_F(ApiCheckerTest, ReportsQueueOverLimit) {
  stats_.membership_queue = 6;  // the limit is 5: four nodes and one refutation
  stats();
  expect_only(Rule::over_bound);
  stats_.membership_queue = 0;
  stats_.event_queue = static_cast<std::uint32_t>(options_.serf.queue_depth_max) + 1;
  stats();
  EXPECT_EQ(violations_.count(), 2U);
}

TEST_F(ApiCheckerTest, ReportsCountsThatDisagreeWithEvents) {
  stats_.suspicions = 1;
  stats();
  expect_only(Rule::counts_disagree);
}

TEST_F(ApiCheckerTest, ReportsLostTraces) {
  stats_.counters.traces_lost = 1;
  stats();
  expect_only(Rule::reports_lost);
}

TEST_F(ApiCheckerTest, ReportsEmptyOrOversizedPacket) {
  checker_.on_packet(now_, a, 1233);
  expect_only(Rule::packet_too_large);
  checker_.on_packet(now_, a, 0);
  EXPECT_EQ(violations_.count(), 2U);
}

TEST_F(ApiCheckerTest, ReportsShardThatNeverIdles) {
  checker_.on_polls(now_, a, 1001);
  expect_only(Rule::never_idle);
}

}  // namespace
}  // namespace starling::sim
