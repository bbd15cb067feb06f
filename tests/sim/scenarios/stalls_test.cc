#include "sim/scenarios/stalls.h"

#include <gtest/gtest.h>

namespace starling::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

TEST(Stalls, HealthyMembersDoNotMarkEachOtherFailed) {
  // Each combination is slow, so test only one, in which memberlist has false positives.
  for (const auto& [shards, within] : {std::pair(1U, 0), {3U, 0}, {1U, 1}, {3U, 1}}) {
    const StallReports reports = run_stalls({.nodes = 32,
                                             .shards = shards,
                                             .stalled = 8,
                                             .stall = seconds(33),
                                             .run_time = milliseconds(256),
                                             .within = {.within = seconds(within)}});
    EXPECT_EQ(reports.at_healthy, 0U) << shards << " shards";
    EXPECT_TRUE(reports.settled) << shards << " shards";
  }
}

TEST(Stalls, GridHas80Combinations) {
  const std::vector<StallOptions> grid = stall_grid({.nodes = 16});
  ASSERT_EQ(grid.size(), 80U);
  EXPECT_EQ(grid.front().stall, milliseconds(500));
  EXPECT_EQ(grid.back().stalled, 32U);
  EXPECT_EQ(grid.back().nodes, 16U);
}

}  // namespace
}  // namespace starling::sim
