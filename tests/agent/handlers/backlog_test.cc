#include "agent/handlers/backlog.h"

#include <gtest/gtest.h>

#include <deque>

namespace starling::agent {
namespace {

struct BacklogTest : testing::Test {
  static constexpr std::size_t mebibyte = 1U << 20, limit = 16 * mebibyte;
  Backlog& add() {
    return backlogs.emplace_back(pool, "a", [this, index = backlogs.size()] {
      ++evictions;
      backlogs[index].resize(0);
    });
  }
  // Adds events of 1 MiB until one is refused. Returns their number.
  static std::size_t fill(Backlog& backlog, std::size_t events_max = 100) {
    std::size_t events = 0;
    for (; events < events_max && backlog.admits(mebibyte); ++events) {
      backlog.resize(backlog.bytes() + mebibyte);
      backlog.report_lag();
    }
    return events;
  }

  Log log{LogLevel::err, [](std::string_view) {}};
  bool lags = false;
  int evictions = 0;
  BacklogPool pool{log, 4 * limit, [this](bool value) { lags = value; }};
  std::deque<Backlog> backlogs;
};

TEST_F(BacklogTest, LagEndsWhenEachBacklogHasCaughtUpOrIsDestroyed) {
  Backlog& first = add();
  fill(first, 1);
  first.resize(Backlog::lag_bytes / 2 + 1);
  EXPECT_TRUE(lags);
  fill(add(), 1);
  first.resize(Backlog::lag_bytes / 2);
  EXPECT_TRUE(lags);
  backlogs.pop_back();
  EXPECT_FALSE(lags);
  EXPECT_EQ(pool.bytes(), first.bytes());
}

TEST_F(BacklogTest, OverflowRefusesUntilHalfIsFreeAndEndsTheLagUntilItHasCaughtUp) {
  Backlog& backlog = add();
  EXPECT_EQ(fill(backlog), 16U);
  EXPECT_EQ(log.limit_count("consumer_backlog").times, 1U);
  EXPECT_TRUE(backlog.admits_essential(1'000));
  backlog.resize(limit / 2 + 1);
  EXPECT_FALSE(backlog.recovers() || backlog.admits(1));
  backlog.resize(limit / 2);
  EXPECT_TRUE(backlog.recovers());
  EXPECT_EQ(fill(backlog, 1), 1U);
  EXPECT_FALSE(lags);
  backlog.resize(0);
  fill(backlog, 1);
  EXPECT_TRUE(lags);
}

TEST_F(BacklogTest, FullPoolEvictsOnlyAMuchLargerBacklog) {
  for (int i = 0; i < 8; ++i) fill(add(), 8);
  EXPECT_EQ(fill(backlogs.front()), 0U);
  EXPECT_EQ(evictions, 0);
  EXPECT_EQ(fill(add(), 3), 3U);
  EXPECT_EQ(evictions, 1);
  EXPECT_EQ(log.limit_count("consumer_memory").times, 1U);
  EXPECT_LE(pool.bytes(), 4 * limit);
}

TEST_F(BacklogTest, LargeEventEvictsSeveralBacklogsButNotOneThatCannotShrink) {
  Backlog running(pool, "running", [] {});
  running.resize(limit);
  for (int i = 0; i < 6; ++i) fill(add(), 8);
  EXPECT_TRUE(add().admits(limit));
  EXPECT_EQ(evictions, 2);
}

TEST_F(BacklogTest, EmptyBacklogRecoversAtOnceFromAnEventThatDoesNotFit) {
  while (!pool.full()) add().resize(Backlog::lag_bytes / 2);
  Backlog& backlog = add();
  EXPECT_FALSE(backlog.admits(limit));
  EXPECT_TRUE(backlog.recovers());
}

TEST(MissedCounts, GapOfUnknownSizeKeepsItsSender) {
  MissedCounts missed;
  missed.add({.kind = HandlerEvent::Kind::gap, .name = "*", .missed = 1});
  missed.add({.kind = HandlerEvent::Kind::gap, .name = "a", .missed = 3});
  std::string gaps;
  for (int call = 0; call < 2; ++call)
    missed.take([&](const HandlerEvent& gap) { gaps += gap.name + std::to_string(gap.missed); });
  EXPECT_EQ(gaps, "3*1");
}

}  // namespace
}  // namespace starling::agent
