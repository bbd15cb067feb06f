#include "sim/lab/calendar.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace starling::sim::lab {
namespace {

TEST(LabCalendar, DeliversEachItemAtItsTick) {
  Calendar<std::uint64_t> calendar(1'000);
  std::uint64_t seen = 0;
  // Cover every allowed distance, and more than one chunk in a tick.
  for (std::uint32_t ahead = 1; ahead <= 1'000; ++ahead) calendar.put(ahead, ahead);
  for (int i = 0; i < 200; ++i) calendar.put(7, 7);
  EXPECT_EQ(calendar.size(), 1'200u);
  while (calendar.size() > 0) {
    calendar.advance([&](std::uint64_t due) {
      EXPECT_EQ(due, calendar.now());
      ++seen;
    });
  }
  EXPECT_EQ(seen, 1'200u);
  EXPECT_EQ(calendar.now(), 1'000u);
}

TEST(LabCalendar, AcceptsItemsDuringAdvance) {
  Calendar<std::uint64_t> calendar(10);
  calendar.put(1, 1);
  std::uint64_t last = 0;
  for (int i = 0; i < 100; ++i) {
    calendar.advance([&](std::uint64_t due) {
      EXPECT_EQ(due, calendar.now());
      last = due;
      calendar.put(10, due + 10);  // wraps around the ring repeatedly
    });
  }
  EXPECT_EQ(last, 991u);
  EXPECT_EQ(calendar.size(), 1u);
}

}  // namespace
}  // namespace starling::sim::lab
