#include "agent/status/limit_monitor.h"

#include <gtest/gtest.h>

namespace starling::agent {
namespace {

TEST(LimitMonitor, WarnsOncePerIntervalWithoutLosingCounts) {
  Log log(LogLevel::warn, [](std::string_view) {});
  LimitMonitor monitor(log, 4);
  for (int second = 0; second < 200; ++second) {
    if (second < 10) log.refused("limit:kv_store").warn("replaced");
    monitor.check(Instant(std::chrono::seconds(second)), {}, {});
  }
  ASSERT_EQ(log.ring().size(), 2U);
  EXPECT_TRUE(log.ring()[0].text.contains("raise kv_keys_max"));
  EXPECT_TRUE(log.ring()[1].text.contains("limit=kv_store count=9 "));
  EXPECT_TRUE(monitor.metrics().contains("{limit=\"kv_store\"} 10\n"));
  EXPECT_EQ(monitor.error(), "");
}

TEST(LimitMonitor, RefusalLastsUntilAComparisonWithSpace) {
  Log log(LogLevel::warn, [](std::string_view) {});
  LimitMonitor monitor(log, 4);
  starling::Stats stats;
  Instant now;
  const auto ready = [&] {
    monitor.check(now += LimitMonitor::warning_interval, stats, {});
    return monitor.error().empty();
  };
  stats.members_alive = 4;
  EXPECT_TRUE(ready());
  ++stats.counters.members_refused;
  EXPECT_FALSE(ready());
  ++stats.counters.syncs_equal;
  EXPECT_FALSE(ready());
  EXPECT_EQ(log.ring().size(), 2U);
  stats.members_alive = stats.hosted_alive = 1;  // cut off
  stats.members_failed = 3;
  EXPECT_FALSE(ready());
  EXPECT_FALSE(ready());
  stats.members_failed = 0;  // reaped
  EXPECT_FALSE(ready());
  stats.members_alive = 3;
  EXPECT_FALSE(ready());
  EXPECT_FALSE(ready());
  ++stats.counters.syncs_converged;
  EXPECT_TRUE(ready());
}

}  // namespace
}  // namespace starling::agent
