#include "agent/api/rpc/shown_queries.h"

#include <gtest/gtest.h>

namespace starling::agent {
namespace {

using namespace std::chrono_literals;

TEST(ShownQueries, AreFoundUntilTheirDeadline) {
  ShownQueries shown;
  const Instant start{};
  const std::uint64_t first = shown.add(41, start + 1s, start);
  const std::uint64_t again = shown.add(41, start + 1s, start);
  EXPECT_NE(first, again) << "each stream assigns its own id";
  EXPECT_EQ(shown.find(first, start + 1s), 41U);
  EXPECT_EQ(shown.find(again, start + 1s), 41U);
  EXPECT_EQ(shown.find(first, start + 2s), std::nullopt);
  EXPECT_EQ(shown.find(99, start), std::nullopt);
}

TEST(ShownQueries, OldestIsEvictedAtLimit) {
  ShownQueries shown;
  const Instant start{};
  const std::uint64_t first = shown.add(1, start + 1s, start);
  std::uint64_t second = 0;
  for (std::size_t i = 0; i < ShownQueries::answerable_max; ++i) {
    const std::uint64_t number = shown.add(2, start + 1s, start);
    if (second == 0) second = number;
  }
  EXPECT_EQ(shown.find(first, start), std::nullopt);
  EXPECT_EQ(shown.find(second, start), 2U);
}

}  // namespace
}  // namespace starling::agent
