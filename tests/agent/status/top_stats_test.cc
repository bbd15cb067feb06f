#include "agent/status/top_stats.h"

#include <gtest/gtest.h>

namespace starling::agent {
namespace {

using namespace std::chrono_literals;

Stats counted(int pings, int bytes_out) {
  return {{"agent", {{"name", "a"}}},
          {"serf", {{"members", "10"}, {"failed", "2"}, {"left", "1"}, {"health_score", "1"}}},
          {"starling",
           {{"probes_sent", std::to_string(pings)},
            {"bytes_out", std::to_string(bytes_out)},
            {"hosted", "4"},
            {"leaving", "1"}}}};
}

TEST(TopStats, RatesCoverTimeSincePreviousSample) {
  const TopStats first = top_stats(counted(100, 5000), std::nullopt, Duration{});
  EXPECT_EQ(first.probes, 0);
  const TopStats second = top_stats(counted(130, 9000), counted(100, 5000), 2s);
  EXPECT_EQ(second.probes, 15);
  EXPECT_EQ(second.bytes_out, 2000);
  // A restarted agent counts from zero.
  EXPECT_EQ(top_stats(counted(1, 1), counted(100, 5000), 2s).probes, 0);
}

TEST(TopStats, CountsMembersByStatus) {
  const TopStats top = top_stats(counted(0, 0), std::nullopt, Duration{});
  EXPECT_EQ(top.node, "a");
  EXPECT_EQ(top.members, 10u);
  EXPECT_EQ(top.alive, 6u);
  EXPECT_EQ(top.leaving, 1u);
  EXPECT_EQ(top.failed, 2u);
  EXPECT_EQ(top.left, 1u);
  EXPECT_EQ(top.hosted, 4u);
  EXPECT_EQ(top.health, 1);
}

TEST(TopStats, MissingValuesCountAsZero) {
  const TopStats top = top_stats({}, Stats{}, 1s);
  EXPECT_EQ(top.members, 0u);
  EXPECT_EQ(top_json(top)["members"]["alive"], 0);
}

}  // namespace
}  // namespace starling::agent
