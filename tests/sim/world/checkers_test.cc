#include "sim/world/checkers.h"

#include <gtest/gtest.h>

#include "tests/sim/nodes.h"

namespace starling::sim {
namespace {

class CheckersTest : public testing::Test {
 protected:
  CheckersTest() { checkers_.on_start(a, ""); }
  Event trace(TraceKind kind, std::string_view name, std::string_view from = {}) {
    return {.what = events::Trace{.kind = kind, .name = name, .from = from, .number = 1}};
  }
  void feed(const Event& event) { checkers_.on_event(Instant{}, a, event); }

  Report report_;
  Checkers checkers_{EngineOptions{}, 3, report_};
};

TEST_F(CheckersTest, CountsObservedEvents) {
  feed(trace(TraceKind::member_alive, "n001"));
  feed(trace(TraceKind::suspect_started, "n001", "n002"));
  feed(trace(TraceKind::probe_failed, "n001"));
  EXPECT_EQ(report_[Count::suspicions], 1U);
  EXPECT_EQ(report_[Count::probes_failed], 1U);
  EXPECT_EQ(report_[Count::checks], 3U);
  EXPECT_EQ(checkers_.swim().suspects(a), 1U);
  EXPECT_EQ(checkers_.violations().count(), 0U);
}

TEST_F(CheckersTest, ReportsUnknownMemberName) {
  for (const char* name : {"n003", "n01", "n0001", "x001", "n00a", ""}) {
    const std::size_t before = checkers_.violations().count();
    feed(trace(TraceKind::member_alive, name));
    EXPECT_EQ(checkers_.violations().count(), before + 1) << name;
    EXPECT_EQ(checkers_.violations().kept().back().rule, Rule::unknown_name);
  }
}

TEST_F(CheckersTest, ReportsUnknownAccuser) {
  feed(trace(TraceKind::member_alive, "n001"));
  feed(trace(TraceKind::suspect_started, "n001", "n007"));
  ASSERT_EQ(checkers_.violations().count(), 1U);
  EXPECT_EQ(checkers_.violations().kept()[0].rule, Rule::unknown_name);
}

TEST_F(CheckersTest, ReportsConflictForUnclaimedName) {
  feed({.what = events::Conflict{.endpoint = {}, .name = "n001"}});
  ASSERT_EQ(checkers_.violations().count(), 1U);
  EXPECT_EQ(checkers_.violations().kept()[0].rule, Rule::unexpected_conflict);
  checkers_.on_claim(NodeId{2});
  feed({.what = events::Conflict{.endpoint = {}, .name = "n002"}});
  EXPECT_EQ(checkers_.violations().count(), 1U);
}

TEST_F(CheckersTest, ComparesEngineCountsWithEvents) {
  feed(trace(TraceKind::member_alive, "n001"));
  checkers_.api().on_command(a, 5);
  events::Stats stats{.request_id = 5, .stats = {}};
  stats.stats.nodes = 2;  // the events imply 1
  feed({.what = stats});
  ASSERT_EQ(checkers_.violations().count(), 1U);
  EXPECT_EQ(checkers_.violations().kept()[0].rule, Rule::counts_disagree);
}

}  // namespace
}  // namespace starling::sim
