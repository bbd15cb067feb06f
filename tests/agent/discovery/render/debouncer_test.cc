#include "agent/discovery/render/debouncer.h"

#include <gtest/gtest.h>

namespace starling::agent {
namespace {

using namespace std::chrono_literals;

TEST(Debouncer, FiresAfterQuietPeriodOrMaximumWait) {
  const Instant start = Instant{} + 1h;
  Debouncer debouncer({.quiet = 2s, .wait_max = 10s});
  EXPECT_FALSE(debouncer.should_fire(start + 1h));
  debouncer.changed(start);
  debouncer.changed(start + 1s);
  EXPECT_FALSE(debouncer.should_fire(start + 2s));
  EXPECT_TRUE(debouncer.should_fire(start + 3s));
  EXPECT_FALSE(debouncer.should_fire(start + 1h));
  for (int second = 0; second < 10; ++second) {
    debouncer.changed(start + std::chrono::seconds(second));
    EXPECT_FALSE(debouncer.should_fire(start + std::chrono::seconds(second)));
  }
  debouncer.changed(start + 10s);
  EXPECT_TRUE(debouncer.should_fire(start + 10s));
}

TEST(Debouncer, ParsesMinAndMaxWait) {
  const auto times = DebounceTimes::from("100ms:1m");
  ASSERT_TRUE(times);
  EXPECT_EQ(times->quiet, 100ms);
  EXPECT_EQ(times->wait_max, 1min);
  for (const std::string_view text : {"", "2s", "10s:2s", "a:b", ":", "-1s:2s"}) {
    EXPECT_FALSE(DebounceTimes::from(text)) << text;
  }
}

}  // namespace
}  // namespace starling::agent
