#include "node/absences.h"

#include <gtest/gtest.h>

namespace starling::node {
namespace {

TEST(Absences, ReportsOnlyAReturnAfterThirtyDaysAndIsBounded) {
  using enum MemberEventKind;
  Absences absences;
  const auto reports = [&](int day, MemberEventKind change) {
    std::size_t count = 0;
    for (std::size_t i = 0; i < 2 * Absences::members_max; ++i) {
      const std::string name = std::to_string(i);
      events::Member event;
      event.change = change;
      event.name = name;
      count += absences.ends_long_absence(Instant(std::chrono::days(day)), event);
    }
    return count;
  };
  EXPECT_EQ(reports(0, failed), 0U);
  EXPECT_EQ(reports(29, join), 0U);
  EXPECT_EQ(reports(40, failed), 0U);
  EXPECT_EQ(reports(41, reap), 0U);
  EXPECT_EQ(reports(70, join), Absences::members_max);
  EXPECT_EQ(reports(71, join), 0U);
}

}  // namespace
}  // namespace starling::node
