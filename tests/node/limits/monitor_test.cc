#include "node/limits/monitor.h"

#include <gtest/gtest.h>

namespace starling::node {
namespace {

TEST(LimitMonitor, WarnsOncePerIntervalWithoutLosingCounts) {
  LimitMonitor monitor;
  LimitCounts counts;
  std::vector<std::string> lines;
  for (int second = 0; second < 200; ++second) {
    const Instant now{std::chrono::seconds(second)};
    counts["kv_store"].times += second < 10;
    std::ranges::move(monitor.check(now, {}, {}, counts), std::back_inserter(lines));
    EXPECT_EQ(monitor.reached(now, "").size(), second < 120 ? 1U : 0U);
  }
  ASSERT_EQ(lines.size(), 2U);
  EXPECT_TRUE(lines[0].contains("raise kv_keys_max"));
  EXPECT_TRUE(lines[1].contains("limit=kv_store count=9 "));
  EXPECT_EQ(monitor.totals().at("kv_store"), 10U);
}

TEST(LimitMonitor, RepeatsTheWarningOfALastingLimit) {
  LimitMonitor monitor;
  Instant now;
  for (const std::string_view lasting : {"members", "members", ""})
    EXPECT_EQ(monitor.check(now += LimitMonitor::warning_interval, {}, {}, {}, lasting).empty(),
              lasting.empty());
}

}  // namespace
}  // namespace starling::node
