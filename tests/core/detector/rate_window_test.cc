// Tests the sliding count of datagrams (core/detector/rate_window.h).
#include "core/detector/rate_window.h"

#include <gtest/gtest.h>

namespace starling::test {
namespace {

using namespace std::chrono_literals;

TEST(RateWindow, DatagramCountsForOneSecondAndAtMostOneSliceMore) {
  for (const Instant slice : {Instant{}, Instant{1000s}}) {
    for (const Duration offset : {Duration(0ms), 50ms - 1ns}) {
      RateWindow window;
      window.add(slice + offset, 7);
      EXPECT_EQ(window.total(slice + offset + 1s), 7u);
      EXPECT_EQ(window.total(slice + 1050ms - 1ns), 7u);
      EXPECT_EQ(window.total(slice + 1050ms), 0u);
    }
  }
}

TEST(RateWindow, SteadyRateGivesSteadyTotal) {
  RateWindow window;
  for (std::uint32_t slice = 0; slice < 100; ++slice) {
    const Instant now{1000s + slice * 50ms};
    window.add(now, 2);
    EXPECT_EQ(window.total(now), 2 * std::min(slice + 1, 21u));
  }
}

TEST(RateWindow, LongPauseClearsEverySlice) {
  RateWindow window;
  for (int slice = 0; slice < 21; ++slice) window.add(Instant{slice * 50ms}, 1);
  window.add(Instant{24h}, 3);
  EXPECT_EQ(window.total(Instant{24h}), 3u);
}

TEST(RateWindow, EarlierTimeCountsInCurrentSlice) {
  RateWindow window;
  window.add(Instant{10s}, 1);
  window.add(Instant{5s}, 1);
  EXPECT_EQ(window.total(Instant{11s}), 2u);
}

}  // namespace
}  // namespace starling::test
