// Each invariant must be reported for a fabricated history that violates it, and not otherwise.
#include "sim/world/swim_checker.h"

#include <gtest/gtest.h>

#include <vector>

#include "tests/sim/nodes.h"

namespace starling::sim {
namespace {

using std::chrono::seconds;

class SwimCheckerTest : public testing::Test {
 protected:
  SwimCheckerTest() {
    for (const NodeId node : {a, b, c}) checker_.on_start(node);
  }
  void report(NodeId observer, TraceKind kind, NodeId subject, std::uint32_t incarnation,
              std::string_view from = {}) {
    events::Trace event;
    event.kind = kind;
    event.number = incarnation;
    event.from = from;
    checker_.on_trace(now_, observer, subject, event);
  }
  void after(Duration time) { now_ += time; }
  // Reports a regular failure: the suspicion starts and expires, and the member is declared dead.
  void die(NodeId observer, NodeId subject, std::uint32_t incarnation, Duration suspicion) {
    report(observer, TraceKind::suspect_started, subject, incarnation, name_of(observer));
    after(suspicion);
    report(observer, TraceKind::suspect_timed_out, subject, 0);
    report(observer, TraceKind::member_dead, subject, incarnation, name_of(observer));
  }
  std::vector<Rule> rules() const {
    std::vector<Rule> all;
    for (const Violation& each : violations_.kept()) all.push_back(each.rule);
    return all;
  }
  void expect_only(Rule rule) { EXPECT_EQ(rules(), std::vector<Rule>{rule}); }

  Violations violations_;
  SwimChecker checker_{
      {.suspicion_min = seconds(4), .suspicion_max = seconds(24), .reap_after = seconds(30)},
      3,
      violations_};
  Instant now_{seconds(100)};
};

TEST_F(SwimCheckerTest, AcceptsValidLifecycle) {
  report(a, TraceKind::member_alive, a, 1);
  report(a, TraceKind::member_alive, b, 1);
  report(a, TraceKind::suspect_started, b, 1, "n002");
  report(a, TraceKind::suspect_confirmed, b, 1, "n000");
  report(b, TraceKind::refuted, b, 2);
  report(a, TraceKind::member_alive, b, 2);
  EXPECT_EQ(checker_.listed(a), 2U);
  die(a, b, 2, seconds(5));
  report(c, TraceKind::member_alive, b, 2);
  report(c, TraceKind::member_dead, b, 2, "n000");
  after(seconds(31));
  report(a, TraceKind::member_reaped, b, 0);
  EXPECT_EQ(checker_.listed(a), 1U);
  report(a, TraceKind::member_alive, b, 1);  // reaped, so any incarnation is valid
  checker_.on_leave(b);
  report(b, TraceKind::member_alive, b, 1);
  report(b, TraceKind::member_left, b, 1, "n001");
  report(a, TraceKind::member_left, b, 1, "n001");
  EXPECT_EQ(violations_.count(), 0U);
}

TEST_F(SwimCheckerTest, ReportsDecreasingIncarnation) {
  report(a, TraceKind::member_alive, b, 5);
  report(a, TraceKind::suspect_started, b, 4, "n002");
  expect_only(Rule::incarnation_decreased);
}

TEST_F(SwimCheckerTest, ReportsResurrectionAfterDeath) {
  report(a, TraceKind::member_alive, b, 5);
  die(a, b, 5, seconds(5));
  report(a, TraceKind::member_alive, b, 5);
  expect_only(Rule::resurrection);
}

TEST_F(SwimCheckerTest, ReportsResurrectionAfterLeave) {
  checker_.on_leave(b);
  report(a, TraceKind::member_alive, b, 5);
  report(a, TraceKind::member_left, b, 5, "n001");
  report(a, TraceKind::member_alive, b, 5);
  expect_only(Rule::resurrection);
}

TEST_F(SwimCheckerTest, ReportsNodeThatSuspectsItself) {
  report(a, TraceKind::member_alive, a, 1);
  report(a, TraceKind::suspect_started, a, 1, "n001");
  expect_only(Rule::self_not_alive);
}

TEST_F(SwimCheckerTest, ReportsLocalMemberLeftWithoutLeave) {
  report(a, TraceKind::member_alive, a, 1);
  checker_.on_leave(a);
  checker_.on_start(a);  // only the previous process received a leave command
  report(a, TraceKind::member_alive, a, 1);
  report(a, TraceKind::member_left, a, 1, "n000");
  expect_only(Rule::self_not_alive);
}

TEST_F(SwimCheckerTest, ReportsImpossibleTransitions) {
  report(a, TraceKind::suspect_confirmed, b, 1, "n002");
  expect_only(Rule::impossible_state);
  report(a, TraceKind::member_reaped, b, 0);
  EXPECT_EQ(violations_.count(), 2U);
  report(a, TraceKind::member_alive, b, 1);
  report(a, TraceKind::member_alive, b, 2);
  EXPECT_EQ(violations_.count(), 3U);
  report(a, TraceKind::suspect_started, c, 1, "n001");
  EXPECT_EQ(violations_.count(), 4U);
  for (const Rule rule : rules()) EXPECT_EQ(rule, Rule::impossible_state);
}

TEST_F(SwimCheckerTest, ReportsDeathWithoutSuspicion) {
  report(a, TraceKind::member_alive, b, 1);
  report(a, TraceKind::member_dead, b, 1, "n000");
  expect_only(Rule::dead_without_suspicion);
}

TEST_F(SwimCheckerTest, ReportsDeathLongAfterSuspicionExpired) {
  report(a, TraceKind::member_alive, b, 1);
  report(a, TraceKind::suspect_started, b, 1, "n000");
  after(seconds(5));
  report(a, TraceKind::suspect_timed_out, b, 0);
  after(seconds(1));
  report(a, TraceKind::member_dead, b, 1, "n000");
  expect_only(Rule::dead_without_suspicion);
}

TEST_F(SwimCheckerTest, AcceptsOwnEarlierDeadMessage) {
  report(a, TraceKind::member_alive, b, 1);
  die(a, b, 1, seconds(5));
  after(seconds(31));
  report(a, TraceKind::member_reaped, b, 0);
  report(a, TraceKind::member_alive, b, 1);
  report(a, TraceKind::member_dead, b, 1, "n000");
  EXPECT_EQ(violations_.count(), 0U);
}

TEST_F(SwimCheckerTest, ReportsDeathThatAccuserNeverDeclared) {
  report(a, TraceKind::member_alive, b, 1);
  report(a, TraceKind::member_dead, b, 1, "n002");
  expect_only(Rule::dead_without_accuser);
}

TEST_F(SwimCheckerTest, ReportsDeathDeclaredForOtherIncarnation) {
  report(c, TraceKind::member_alive, b, 1);
  die(c, b, 1, seconds(5));
  report(a, TraceKind::member_alive, b, 2);
  report(a, TraceKind::member_dead, b, 2, "n002");
  expect_only(Rule::dead_without_accuser);
}

TEST_F(SwimCheckerTest, ReportsLeftWithoutLeaveCommand) {
  report(a, TraceKind::member_alive, b, 1);
  report(a, TraceKind::member_left, b, 1, "n001");
  expect_only(Rule::left_without_leaving);
}

TEST_F(SwimCheckerTest, ReportsSuspicionTooShortOrTooLong) {
  report(a, TraceKind::member_alive, b, 1);
  die(a, b, 1, seconds(3));
  expect_only(Rule::suspicion_too_short);
  report(a, TraceKind::member_alive, c, 1);
  die(a, c, 1, seconds(25));
  EXPECT_EQ(rules().back(), Rule::suspicion_too_long);
  EXPECT_EQ(violations_.count(), 2U);
}

TEST_F(SwimCheckerTest, AcceptsLateTimeoutAfterPause) {
  report(a, TraceKind::member_alive, b, 1);
  report(a, TraceKind::suspect_started, b, 1, "n000");
  after(seconds(60));
  checker_.on_late(now_, a);
  report(a, TraceKind::suspect_timed_out, b, 0);
  report(a, TraceKind::member_dead, b, 1, "n000");
  EXPECT_EQ(violations_.count(), 0U);
}

TEST_F(SwimCheckerTest, ReportsEarlyReap) {
  report(a, TraceKind::member_alive, b, 1);
  die(a, b, 1, seconds(5));
  after(seconds(29));
  report(a, TraceKind::member_reaped, b, 0);
  expect_only(Rule::reaped_too_early);
}

TEST_F(SwimCheckerTest, ReportsRefutationWithoutHigherIncarnation) {
  report(a, TraceKind::refuted, a, 3);
  report(a, TraceKind::refuted, a, 3);
  expect_only(Rule::refutation_stale);
}

TEST_F(SwimCheckerTest, AcceptsDeadMessageDeclaredWhileTracesWereLost) {
  checker_.on_slow_application(a);
  die(a, b, 1, seconds(5));
  checker_.on_start(a);
  report(a, TraceKind::member_alive, b, 1);
  report(a, TraceKind::member_dead, b, 1, "n000");
  EXPECT_EQ(violations_.count(), 0U);
}

TEST_F(SwimCheckerTest, AcceptsRefutationFromPreviousNodeOfHostedMember) {
  checker_.on_hosted(c, a);
  report(a, TraceKind::refuted, c, 2);
  checker_.on_hosted(c, b);
  report(b, TraceKind::refuted, c, 4);
  report(a, TraceKind::refuted, c, 3);
  EXPECT_EQ(violations_.count(), 0U);
  report(b, TraceKind::refuted, c, 4);
  expect_only(Rule::refutation_stale);
}

}  // namespace
}  // namespace starling::sim
