#include "core/base/percentile.h"

#include <gtest/gtest.h>

#include <numeric>

namespace starling {
namespace {

TEST(Percentile, ReturnsNearestRankOfUnsortedValues) {
  std::vector<int> values(100);
  std::iota(values.rbegin(), values.rend(), 1);
  for (int i = 1; i <= 100; ++i) EXPECT_EQ(percentile(values, i / 100.0), i);
  EXPECT_EQ(percentile(values, 0), 1);
  EXPECT_EQ(percentile(values, 1, std::negate{}), 1);
  EXPECT_EQ(median<int>({9, 1, 5}), 5);
  EXPECT_EQ(median<int>({}), 0);
}

}  // namespace
}  // namespace starling
