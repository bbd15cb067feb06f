#include "wire/base/check.h"

#include <gtest/gtest.h>

namespace {

TEST(Check, TrueConditionIsEvaluatedOnce) {
  int evaluations = 0;
  CHECK(++evaluations == 1);
  EXPECT_EQ(evaluations, 1);
}

TEST(CheckDeathTest, FalseConditionPrintsLocationAndText) {
  const int answer = 41;
  EXPECT_DEATH(CHECK(answer == 42), "check_test\\.cc:[0-9]+: CHECK failed: answer == 42");
}

TEST(Check, IsUsableAsExpression) {
  const bool fine = true;
  const int value = (CHECK(fine), 7);
  EXPECT_EQ(value, 7);
}

#ifndef NDEBUG
TEST(CheckDeathTest, DcheckIsOnInDebugBuilds) {
  const bool broken = false;
  EXPECT_DEATH(DCHECK(broken), "CHECK failed: broken");
}
#endif

}  // namespace
