#include "agent/base/histogram.h"

#include <cmath>

#include <gtest/gtest.h>

#include "core/base/rng.h"

namespace starling::agent {
namespace {

using std::chrono::microseconds;

Duration us(std::uint64_t value) {
  return microseconds(value);
}

TEST(Histogram, EmptyHistogramReturnsZero) {
  const Histogram empty;
  EXPECT_EQ(empty.count(), 0u);
  EXPECT_EQ(empty.percentile(0.5), Duration::zero());
}

TEST(Histogram, RepeatedValueCountsOncePerRepetition) {
  Histogram histogram;
  histogram.record(us(10), 3);
  histogram.record(us(50), 1);
  histogram.record(us(90), 0);
  EXPECT_EQ(histogram.count(), 4u);
  EXPECT_EQ(histogram.percentile(0.75), us(10));
  EXPECT_EQ(histogram.max(), us(50));
}

TEST(Histogram, SmallValuesAreExact) {
  Histogram histogram;
  for (std::uint64_t value = 0; value < 256; ++value) histogram.record(us(value));
  for (std::uint64_t rank = 1; rank <= 256; ++rank) {
    EXPECT_EQ(histogram.percentile(static_cast<double>(rank) / 256), us(rank - 1));
  }
}

// A percentile is never below the recorded value, and at most 1/128 above it.
TEST(Histogram, ErrorIsBoundedAtEveryMagnitude) {
  for (unsigned bits = 0; bits < 36; ++bits) {
    for (const std::uint64_t low :
         {std::uint64_t{0}, std::uint64_t{1}, (std::uint64_t{1} << bits) / 3}) {
      const std::uint64_t value = (std::uint64_t{1} << bits) + low;
      Histogram histogram;
      histogram.record(us(value));
      histogram.record(us(value * 2));
      const Duration found = histogram.percentile(0.5);
      EXPECT_GE(found, std::min(us(value), Histogram::longest));
      EXPECT_LE(found, us(value + value / 128)) << value;
    }
  }
}

TEST(Histogram, ClampsOutOfRangeValues) {
  Histogram histogram;
  histogram.record(us(0) - us(5));
  histogram.record(Histogram::longest + std::chrono::hours(1));
  EXPECT_EQ(histogram.min(), Duration::zero());
  EXPECT_EQ(histogram.max(), Histogram::longest);
  EXPECT_EQ(histogram.percentile(1), Histogram::longest);
}

TEST(Histogram, PercentilesMatchASortedList) {
  Rng rng(7);
  Histogram histogram;
  std::vector<Duration> all;
  for (int i = 0; i < 5'000; ++i) {
    all.push_back(us(rng.below(std::uint64_t{1} << rng.below(30u))));
    histogram.record(all.back());
  }
  std::ranges::sort(all);
  for (const double share : {0.001, 0.1, 0.5, 0.9, 0.99, 0.999, 1.0}) {
    const Duration exact =
        all[static_cast<std::size_t>(std::ceil(share * static_cast<double>(all.size()))) - 1];
    EXPECT_GE(histogram.percentile(share), exact);
    EXPECT_LE(histogram.percentile(share), exact + exact / 128);
  }
  EXPECT_EQ(histogram.max(), all.back());
}

}  // namespace
}  // namespace starling::agent
