#include "agent/render/debouncer.h"

#include <gtest/gtest.h>

namespace starling::agent {
namespace {

using namespace std::chrono_literals;

TEST(Debouncer, FiresAfterQuietPeriodOrMaximumWait) {
  const Instant start = Instant{} + 1h;
  Debouncer settling({.quiet = 2s, .most = 10s});
  EXPECT_FALSE(settling.rests(start + 1h));
  settling.changed(start);
  settling.changed(start + 1s);
  EXPECT_FALSE(settling.rests(start + 2s));
  EXPECT_TRUE(settling.rests(start + 3s));
  EXPECT_FALSE(settling.rests(start + 1h));
  for (int second = 0; second < 10; ++second) {
    settling.changed(start + std::chrono::seconds(second));
    EXPECT_FALSE(settling.rests(start + std::chrono::seconds(second)));
  }
  settling.changed(start + 10s);
  EXPECT_TRUE(settling.rests(start + 10s));
}

TEST(Debouncer, ParsesMinAndMaxWait) {
  const auto times = SettlingTimes::from("100ms:1m");
  ASSERT_TRUE(times);
  EXPECT_EQ(times->quiet, 100ms);
  EXPECT_EQ(times->most, 1min);
  for (const std::string_view text : {"", "2s", "10s:2s", "a:b", ":", "-1s:2s"}) {
    EXPECT_FALSE(SettlingTimes::from(text)) << text;
  }
}

}  // namespace
}  // namespace starling::agent
