#include "agent/status/path_log.h"

#include <algorithm>

#include <gtest/gtest.h>

#include "agent/status/degraded_paths.h"
#include "node/member/log/limiter.h"
#include "tests/node/member/path_trace.h"

namespace starling::agent {
namespace {

using namespace std::chrono_literals;

// The recovery delay is zero, so it ends in the next iteration of the loop.
class PathLogTest : public testing::Test {
 protected:
  void degrade(std::string_view member, PathState state) {
    paths_.on_degraded(degraded_trace(member, state, 1s));
  }
  std::ptrdiff_t lines_with(std::string_view text) const {
    return std::ranges::count_if(log_.ring(),
                                 [&](const LogLine& line) { return line.text.contains(text); });
  }

  EventLoop loop_;
  LogLimiter limiter_;
  Log log_{LogLevel::err, [](std::string_view) {}};
  PathLog paths_{loop_, log_, 0s};
};

TEST_F(PathLogTest, WarnsAtStartAndOnceForEachBrokenState) {
  degrade("b", PathState::lossy);
  degrade("b", PathState::lossy);
  degrade("b", PathState::slow);
  EXPECT_EQ(lines_with("[WARN] memberlist: Path degraded: member=b state=lossy"), 1);
  EXPECT_EQ(log_.ring().size(), 1U);
  for (int i = 0; i < 3; ++i) {
    degrade("b", PathState::indirect);
    degrade("b", PathState::tcp_only);
  }
  EXPECT_EQ(lines_with("state=indirect"), 1);
  EXPECT_EQ(lines_with("state=tcp-only"), 1);
}

TEST_F(PathLogTest, RecoveryIsLoggedOnceAndEndsEpisode) {
  degrade("b", PathState::lossy);
  paths_.on_recovered("b");
  paths_.on_recovered("never degraded");
  loop_.run_once(0s);
  EXPECT_EQ(lines_with("[INFO] memberlist: Path no longer degraded: member=b"), 1);
  EXPECT_EQ(log_.ring().size(), 2U);
  degrade("b", PathState::lossy);
  EXPECT_EQ(lines_with("state=lossy"), 2);
}

TEST_F(PathLogTest, PathThatDegradesAgainWithinDelayLogsNothing) {
  degrade("b", PathState::lossy);
  for (int i = 0; i < 100; ++i) {
    paths_.on_recovered("b");
    degrade("b", PathState::lossy);
    loop_.run_once(0s);
  }
  EXPECT_EQ(log_.ring().size(), 1U);
}

TEST_F(PathLogTest, FailedMemberLogsNoRecoveryInEitherEventOrder) {
  degrade("b", PathState::unreachable);
  degrade("c", PathState::unreachable);
  paths_.on_recovered("b");
  paths_.forget("b");
  paths_.forget("c");
  paths_.on_recovered("c");
  loop_.run_once(0s);
  EXPECT_EQ(lines_with("no longer degraded"), 0);
}

TEST_F(PathLogTest, ThousandsOfPathsLogOneOverflowWarning) {
  for (int i = 0; i < 4000; ++i) degrade(std::to_string(i), PathState::lossy);
  EXPECT_EQ(lines_with("Too many degraded paths"), 1);
  EXPECT_EQ(log_.ring().size(), DegradedPaths::paths_max + 1);
}

TEST_F(PathLogTest, WarningsAreRateLimited) {
  log_.limit_by(&limiter_);
  const Instant began = EventLoop::now();
  for (int i = 0; i < 60; ++i) degrade(std::to_string(i), PathState::lossy);
  const auto windows = 1 + (EventLoop::now() - began) / 1s;
  EXPECT_LE(lines_with("Path degraded"), windows * PathLog::lines_per_second_max);
}

}  // namespace
}  // namespace starling::agent
