#include "core/base/backoff.h"

#include <gtest/gtest.h>

namespace starling {
namespace {

TEST(Backoff, DoublesFromFirstToMax) {
  const Backoff backoff{.first = Duration(5), .max = Duration(41)};
  Duration previous{};
  std::uint32_t doublings = 0;
  for (const int expected : {5, 10, 20, 40, 41, 41}) {
    previous = backoff.after(previous);
    EXPECT_EQ(previous.count(), expected);
    EXPECT_EQ(backoff.delay(doublings++).count(), expected);
  }
}

TEST(Backoff, MaxOverridesLargerFirst) {
  const Backoff backoff{.first = Duration(9), .max = Duration(4)};
  EXPECT_EQ(backoff.delay(0), backoff.max);
  EXPECT_EQ(backoff.after({}), backoff.max);
}

TEST(Backoff, SaturatesInsteadOfOverflowing) {
  const Backoff backoff{.first = Duration(2)};
  for (const std::uint32_t doublings : {62u, 63u, 64u, ~0u})
    EXPECT_EQ(backoff.delay(doublings), Duration::max());
  EXPECT_EQ(backoff.after(Duration::max()), Duration::max());
}

}  // namespace
}  // namespace starling
