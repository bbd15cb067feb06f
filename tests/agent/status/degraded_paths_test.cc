#include "agent/status/degraded_paths.h"

#include <gtest/gtest.h>

#include "tests/node/member/path_trace.h"

namespace starling::agent {
namespace {

using namespace std::chrono_literals;

constexpr Instant paths_start = Instant{} + 100s;

TEST(DegradedPaths, OnlyNewPathsAndStateChangesAreReportedAsChanges) {
  DegradedPaths paths;
  EXPECT_TRUE(paths.report(paths_start, degraded_trace("b", PathState::lossy, 1s)));
  EXPECT_FALSE(paths.report(paths_start + 1s, degraded_trace("b", PathState::lossy, 2s)));
  EXPECT_EQ(paths.list(paths_start + 1s).at(0).detect_in_effect, 2s);
  EXPECT_EQ(paths.list(paths_start + 1s).at(0).relay, Endpoint{});
  EXPECT_TRUE(paths.report(paths_start + 2s, degraded_trace("b", PathState::indirect, 3s)));
  const DegradedPath path = paths.list(paths_start + 2s).at(0);
  EXPECT_EQ(path.member, "b");
  EXPECT_EQ(path.state, PathState::indirect);
  EXPECT_EQ(path.relay, trace_relay());
  EXPECT_EQ(path.since, paths_start);
  EXPECT_TRUE(paths.remove("b"));
  EXPECT_FALSE(paths.remove("b"));
  EXPECT_TRUE(paths.list(paths_start + 2s).empty());
}

TEST(DegradedPaths, PathExpiresUnlessItsReportIsRepeated) {
  DegradedPaths paths;
  paths.report(paths_start, degraded_trace("b", PathState::slow, 2s));
  paths.report(paths_start + 10s, degraded_trace("b", PathState::slow, 2s));
  EXPECT_EQ(paths.list(paths_start + 39s).size(), 1U);
  EXPECT_TRUE(paths.list(paths_start + 40s).empty());
  EXPECT_TRUE(paths.report(paths_start + 40s, degraded_trace("b", PathState::slow, 2s)));
  EXPECT_EQ(paths.list(paths_start + 40s).at(0).since, paths_start + 40s);
}

TEST(DegradedPaths, FullTableCountsDroppedReportsUntilPathsExpire) {
  DegradedPaths paths;
  for (std::size_t i = 0; i < DegradedPaths::paths_max + 5; ++i) {
    paths.report(paths_start, degraded_trace(std::to_string(i), PathState::lossy, 1s));
  }
  EXPECT_EQ(paths.list(paths_start).size(), DegradedPaths::paths_max);
  EXPECT_EQ(paths.reports_dropped(), 5U);
  EXPECT_TRUE(paths.report(paths_start, degraded_trace("0", PathState::slow, 1s)));
  EXPECT_TRUE(paths.report(paths_start + 30s, degraded_trace("late", PathState::lossy, 1s)));
  EXPECT_EQ(paths.reports_dropped(), 5U);
}

TEST(DegradedPaths, TraceWithoutDegradedStateIsIgnored) {
  DegradedPaths paths;
  EXPECT_FALSE(paths.report(paths_start, degraded_trace("b", PathState::healthy, 1s)));
  EXPECT_FALSE(paths.report(paths_start, {.name = "b", .text = "unknown"}));
  EXPECT_TRUE(paths.list(paths_start).empty());
}

TEST(DegradedPaths, EveryStateIsParsedAndDescribed) {
  for (PathState state{}; !to_text(state).empty();
       state = static_cast<PathState>(static_cast<int>(state) + 1)) {
    EXPECT_EQ(path_state_from(to_text(state)), state);
    EXPECT_FALSE(path_description(state).empty());
  }
}

TEST(DegradedPaths, DetectionTimeIsRoundedUpAndZeroIsSwim) {
  EXPECT_EQ(detection_text(1'499'001us), "1.5s");
  EXPECT_EQ(detection_text(0s), "SWIM");
}

}  // namespace
}  // namespace starling::agent
