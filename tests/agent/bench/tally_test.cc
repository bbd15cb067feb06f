#include "agent/bench/tally.h"

#include <gtest/gtest.h>

#include "agent/base/event_loop.h"
#include "agent/base/member_names.h"
#include "agent/bench/schedule.h"
#include "node/member/base/durations.h"

namespace starling::agent {
namespace {

using namespace std::chrono_literals;

class OpenTally : public testing::Test {
 protected:
  static constexpr Duration offset = 100h;
  OpenTally() { tally_.open(7, offset, std::array<std::uint64_t, 2>{11, 22}); }

  void take(BenchHeader header, Duration age = {}) {
    const Instant now = EventLoop::now();
    header.due_ns = static_cast<std::uint64_t>((now + offset - age).time_since_epoch().count());
    std::array<std::byte, BenchHeader::bytes> payload{};
    header.write(payload);
    tally_.take(now, {.payload = payload, .benchmark = true});
  }
  BenchTally tally_;
};

TEST_F(OpenTally, LateEventIsReorderedAndRepeatedEventIsDuplicate) {
  for (const std::uint64_t sequence : {0U, 5U, 3U, 3U, 1U, 4U, 2U, 2U, 5U, 0U})
    take({.run = 7, .sequence = sequence});
  take({.run = 7, .sender = 1, .sequence = 0});
  const BenchReport report = tally_.report();
  EXPECT_EQ(report.received, 7U);
  EXPECT_EQ(report.reordered, 4U);
  EXPECT_EQ(report.duplicates, 4U);
}

TEST_F(OpenTally, EventsAndGapsOutsideRunAreIgnored) {
  take({.run = 8});
  take({.run = 7, .sender = 2});
  tally_.take({}, {.payload = as_bytes("short")});
  tally_.take(events::Gap{.count = 5, .sender = 33});
  tally_.take(events::Gap{.count = 3, .sender = 22});
  EXPECT_EQ(tally_.report().received, 0U);
  EXPECT_EQ(tally_.report().in_gaps, 3U);
  tally_.close();
  take({.run = 7});
  EXPECT_EQ(tally_.report().received, 0U);
}

TEST_F(OpenTally, LatencyCountsFromDueTimeAndSurvivesMerging) {
  for (std::uint64_t i = 0; i < 1'000; ++i) {
    take({.run = 7, .tail = i >= 900, .sequence = i}, std::chrono::minutes(i + 1));
  }
  const BenchReport report = tally_.report();
  Histogram merged;
  add_latencies(report, merged);
  EXPECT_EQ(merged.count(), 1'000U);
  EXPECT_NEAR(in_seconds(merged.percentile(0.5)) / 60, 500, 5);
  EXPECT_NEAR(in_seconds(merged.percentile(0.99)) / 60, 990, 10);
  EXPECT_NEAR(in_seconds(std::chrono::microseconds(report.backlog_us)) / 60, 900, 1);
}

TEST_F(OpenTally, LateEventAfterManyLossesIsNoDuplicate) {
  constexpr std::uint64_t last = 4 * BenchTally::holes_max;
  for (std::uint64_t i = 0; i <= last; i += 2) take({.run = 7, .sequence = i});
  take({.run = 7, .sequence = last - 1});
  EXPECT_EQ(tally_.report().duplicates, 0U);
}

}  // namespace
}  // namespace starling::agent
