#include "tools/swarm/step_tracker.h"

#include <gtest/gtest.h>

namespace starling::agent::swarm {
namespace {

using std::chrono::milliseconds;

constexpr MemberEventKind failed = MemberEventKind::failed;

Instant at(int ms) {
  return Instant{} + milliseconds(1'000 + ms);
}

StepTracker three_engines(std::vector<std::uint32_t> subjects) {
  return StepTracker({.expected = failed, .members = 100, .engines = 3, .start = at(0)},
                     std::move(subjects));
}

TEST(StepTracker, MeasuresLatencyFromChangeToEachReport) {
  StepTracker tracker = three_engines({7, 50});
  tracker.applied(7, at(10));
  tracker.suspected(7, at(40));
  tracker.suspected(7, at(30));
  tracker.suspected(7, at(60));
  tracker.reported(1, 7, failed, at(110));
  tracker.reported(0, 7, failed, at(130));
  tracker.reported(2, 7, failed, at(160));
  EXPECT_EQ(tracker.applied_count(), 1u);
  EXPECT_EQ(tracker.reported_count(1), 1u);

  const StepTracker::Result result = tracker.result({true, true, true});
  EXPECT_EQ(result.applied, 1u);
  EXPECT_EQ(result.reported_by_all, 1u);
  EXPECT_EQ(result.suspicion.max(), milliseconds(20));
  EXPECT_EQ(result.detection.max(), milliseconds(100));
  EXPECT_EQ(result.spread.count(), 2u);
  EXPECT_EQ(result.spread.min(), milliseconds(20));
  EXPECT_EQ(result.spread.max(), milliseconds(50));
  EXPECT_EQ(result.last.max(), milliseconds(150));
}

TEST(StepTracker, IgnoresUnexpectedAndDuplicateReports) {
  StepTracker tracker = three_engines({7});
  tracker.reported(0, 7, failed, at(5));  // precedes the change
  tracker.applied(8, at(10));
  tracker.applied(99'999, at(10));
  tracker.applied(7, at(20));
  tracker.applied(7, at(90));  // only the first counts
  tracker.reported(0, 7, MemberEventKind::update, at(30));
  tracker.reported(0, 8, failed, at(30));
  tracker.suspected(8, at(30));
  EXPECT_EQ(tracker.applied_count(), 1u);
  EXPECT_EQ(tracker.reported_count(0), 0u);
  tracker.reported(0, 7, failed, at(40));
  tracker.reported(0, 7, failed, at(70));
  EXPECT_EQ(tracker.reported_count(0), 1u);
  EXPECT_EQ(tracker.result({true, false, false}).detection.max(), milliseconds(20));
}

TEST(StepTracker, CountsMissingReports) {
  StepTracker tracker = three_engines({1, 2, 3});
  for (const std::uint32_t member : {1u, 2u, 3u}) tracker.applied(member, at(0));
  for (const std::uint32_t engine : {0u, 1u}) tracker.reported(engine, 1, failed, at(10));
  tracker.reported(0, 2, failed, at(10));
  const StepTracker::Result of_all = tracker.result({true, true, true});
  EXPECT_EQ(of_all.reported_by_all, 0u);
  EXPECT_EQ(of_all.reported_by_none, 1u);
  EXPECT_EQ(of_all.last.count(), 0u);
  // A stopped engine is not required to report.
  EXPECT_EQ(tracker.result({true, true, false}).reported_by_all, 1u);
}

}  // namespace
}  // namespace starling::agent::swarm
