#include "agent/status/stats_history.h"

#include <gtest/gtest.h>

namespace starling::agent {
namespace {

using namespace std::chrono_literals;

TEST(StatsHistory, KeepsTwoReadingsAndOnePointPerTenSeconds) {
  StatsHistory readings;
  int notifications = 0;
  const CallbackHandle subscription = readings.updates().add([&](const auto&) { ++notifications; });
  starling::Stats stats;
  stats.members_alive = 5;
  stats.members_leaving = 1;
  for (int second = 0; second <= 30; ++second) {
    stats.counters.bytes_in += 7;
    readings.add(Instant(100s + second * 1s), stats);
  }
  EXPECT_EQ(notifications, 31);
  EXPECT_EQ(readings.last()->at - readings.before()->at, 1s);
  ASSERT_EQ(readings.points().size(), 4U);
  EXPECT_EQ(readings.points().back().alive, 4U);
  EXPECT_EQ(readings.points().back().leaving, 1U);
  EXPECT_EQ(readings.points().back().bytes_in, 70U);
  EXPECT_EQ(readings.last_point_at(), Instant(130s));
}

TEST(StatsHistory, DropsPointsOlderThanSixHours) {
  StatsHistory readings;
  for (int i = 0; i < 3000; ++i) readings.add(Instant(i * 10s), {});
  EXPECT_EQ(readings.points().size(), StatsHistory::points_max);
}

}  // namespace
}  // namespace starling::agent
