#include "agent/status/limit_monitor.h"

#include <gtest/gtest.h>

namespace starling::agent {
namespace {

TEST(LimitMonitor, WarnsOncePerIntervalWithoutLosingCounts) {
  Log log(LogLevel::warn, [](std::string_view) {});
  LimitMonitor monitor(log);
  for (int second = 0; second < 200; ++second) {
    if (second < 10) log.refused("limit:kv_store").warn("replaced");
    monitor.check(Instant(std::chrono::seconds(second)), {}, {});
  }
  ASSERT_EQ(log.ring().size(), 2U);
  EXPECT_TRUE(log.ring()[0].text.contains("raise kv_keys_max"));
  EXPECT_TRUE(log.ring()[1].text.contains("limit=kv_store count=9 "));
  EXPECT_TRUE(monitor.metrics().contains("{limit=\"kv_store\"} 10\n"));
}

TEST(LimitMonitor, RepeatsTheWarningOfALastingLimit) {
  Log log(LogLevel::warn, [](std::string_view) {});
  LimitMonitor monitor(log);
  Instant now;
  for (const char* lasting : {"members", "members", ""})
    monitor.check(now += LimitMonitor::warning_interval, {}, {}, lasting);
  EXPECT_EQ(log.ring().size(), 2U);
}

}  // namespace
}  // namespace starling::agent
