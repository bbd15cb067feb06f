// Each invariant must be reported for a fabricated history that violates it, and not otherwise.
#include "sim/world/serf_checker.h"

#include <gtest/gtest.h>

#include "tests/sim/nodes.h"

namespace starling::sim {
namespace {

class SerfCheckerTest : public testing::Test {
 protected:
  SerfCheckerTest() {
    checker_.on_start(a, "meta-a");
    checker_.on_start(b, "meta-b");
  }
  void report(NodeId observer, NodeId subject, std::optional<MemberEventKind> change,
              MemberStatus status) {
    events::Member event;
    event.change = change;
    event.status = status;
    event.endpoint = endpoint_;
    event.meta = as_bytes(meta_);
    checker_.on_member(now_, observer, subject, event);
  }
  void deliver(NodeId observer, std::string_view name, std::string_view payload,
               std::uint64_t time) {
    events::User event;
    event.name = name;
    event.payload = as_bytes(payload);
    event.time = LamportTime{time};
    checker_.on_user_event(now_, observer, event);
  }
  void expect_only(Rule rule) {
    ASSERT_EQ(violations_.count(), 1U);
    EXPECT_EQ(violations_.kept()[0].rule, rule);
  }

  Violations violations_;
  SerfChecker checker_{2, violations_};
  Instant now_{std::chrono::seconds(5)};
  Endpoint endpoint_ = endpoint_of(b);
  std::string meta_ = "meta-b";
};

TEST_F(SerfCheckerTest, AcceptsValidLifecycle) {
  using enum MemberStatus;
  report(a, b, MemberEventKind::join, alive);
  report(a, b, MemberEventKind::failed, failed);
  report(a, b, MemberEventKind::join, alive);
  report(a, b, std::nullopt, leaving);
  report(a, b, MemberEventKind::leave, left);
  report(a, b, MemberEventKind::join, alive);
  checker_.on_meta(b, "newer");
  meta_ = "newer";
  report(a, b, MemberEventKind::update, alive);
  EXPECT_EQ(checker_.row(a, b).meta, "newer");
  report(a, b, MemberEventKind::failed, failed);
  report(a, b, MemberEventKind::leave, left);
  EXPECT_EQ(checker_.rows(a, left), 1U);
  report(a, b, MemberEventKind::reap, left);
  EXPECT_EQ(checker_.rows(a), 0U);
  EXPECT_EQ(violations_.count(), 0U);
}

TEST_F(SerfCheckerTest, ReportsImpossibleTransitions) {
  using enum MemberStatus;
  report(a, b, MemberEventKind::failed, failed);  // never joined
  report(a, b, MemberEventKind::failed, failed);  // twice
  report(a, b, MemberEventKind::join, alive);
  report(a, b, MemberEventKind::join, alive);    // twice
  report(a, b, MemberEventKind::leave, left);    // without leaving or failing
  report(a, b, MemberEventKind::update, alive);  // valid: an update keeps the status
  EXPECT_EQ(violations_.count(), 5U);
  for (const Violation& each : violations_.kept()) {
    EXPECT_EQ(each.rule, Rule::impossible_status);
  }
}

TEST_F(SerfCheckerTest, ReportsLocalMemberLeavingWithoutLeave) {
  report(b, b, MemberEventKind::join, MemberStatus::alive);
  report(b, b, std::nullopt, MemberStatus::leaving);
  expect_only(Rule::self_not_alive);
  checker_.on_leave(b);
  report(b, b, std::nullopt, MemberStatus::leaving);
  EXPECT_EQ(violations_.count(), 1U);
}

TEST_F(SerfCheckerTest, ReportsUnknownEndpoint) {
  endpoint_ = endpoint_of(a);
  report(a, b, MemberEventKind::join, MemberStatus::alive);
  expect_only(Rule::unexpected_endpoint);
}

TEST_F(SerfCheckerTest, ReportsUnknownMetadata) {
  meta_ = "meta-a";
  report(a, b, MemberEventKind::join, MemberStatus::alive);
  expect_only(Rule::unexpected_meta);
}

TEST_F(SerfCheckerTest, ReportsDuplicateAndUnsentUserEvents) {
  checker_.on_user_event_sent("deploy", "v1");
  deliver(a, "deploy", "v1", 3);
  deliver(b, "deploy", "v1", 3);
  EXPECT_EQ(violations_.count(), 0U);
  EXPECT_EQ(checker_.deliveries(a, "deploy"), 1U);
  deliver(a, "deploy", "v1", 3);
  expect_only(Rule::event_twice);
  deliver(a, "deploy", "v2", 3);
  EXPECT_EQ(violations_.kept().back().rule, Rule::unexpected_event);
  checker_.on_start(a, "meta-a");
  deliver(a, "deploy", "v1", 3);  // a new process may deliver it again
  EXPECT_EQ(violations_.count(), 2U);
}

}  // namespace
}  // namespace starling::sim
