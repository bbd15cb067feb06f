#include "sim/workloads/broadcast_checker.h"

#include <gtest/gtest.h>

#include "core/base/hash.h"
#include "tests/sim/nodes.h"

namespace starling::sim {
namespace {

// Node a sends, b and c are starling members, and node 3 is a Serf peer.
class BroadcastCheckerTest : public testing::Test {
 protected:
  using Rules = std::vector<Rule>;
  static constexpr ProcessId first_run{a, 1}, second_run{a, 2}, member{b, 1}, witness{c, 1};
  static constexpr ProcessId serf_peer{NodeId{3}, 1};

  Instant tick() { return now_ += std::chrono::seconds(1); }
  static std::uint64_t hash_of_sender() { return to_number(hash_name(name_of(a))); }
  void join(ProcessId process) {
    checker_.on_founded(tick(), process);
    running_.push_back(process);
  }
  // Sends `count` events, which are numbered from 0. The sender delivers them itself.
  void send(int count, events::Done done = {}, StopRule rule = {}) {
    for (; count > 0; --count) {
      const std::string name = std::to_string(sent_);
      done.request_id = static_cast<std::uint64_t>(sent_);
      checker_.on_submitted(tick(), running_.front(), done.request_id,
                            {.name = name, .payload = as_bytes("payload"), .gossip = rule});
      checker_.on_done(now_, done, true);
      if (done.result == CommandResult::ok) deliver(running_.front(), {sent_});
      ++sent_;
    }
  }
  void deliver(ProcessId process, std::vector<int> numbers, std::uint64_t sender = hash_of_sender(),
               std::string_view payload = "payload") {
    for (const int number : numbers) {
      const std::string name = std::to_string(number);
      checker_.on_user(tick(), process,
                       {.time = LamportTime{static_cast<std::uint64_t>(number)},
                        .name = name,
                        .payload = as_bytes(payload),
                        .sender = sender});
    }
  }
  void gap(std::uint64_t count, std::uint64_t sender = hash_of_sender()) {
    checker_.on_gap(tick(), member, {.count = count, .sender = sender});
  }
  Rules broken(bool gaps_allowed = true) const {
    const BroadcastChecker::Verdict verdict = checker_.judge(now_, running_, gaps_allowed);
    Rules rules;
    for (const Violation& each : verdict.wrong) rules.push_back(each.rule);
    for (const Violation& each : verdict.missing) rules.push_back(each.rule);
    return rules;
  }

  Instant now_{};
  int sent_ = 0;
  BroadcastChecker checker_{{false, false, false, true}, 16};
  std::vector<ProcessId> running_{first_run};
};

TEST_F(BroadcastCheckerTest, EventsAreMissingUntilDeliveredOrCoveredByGap) {
  join(member);
  send(6);
  deliver(member, {0});
  gap(2);
  deliver(member, {3});
  gap(1);
  EXPECT_EQ(broken(), Rules{Rule::event_lost});
  gap(1);
  EXPECT_EQ(broken(), Rules{});
  EXPECT_EQ(broken(false), Rules{Rule::unexpected_gap});
  gap(1);
  EXPECT_EQ(broken(), Rules{Rule::gap_miscounted});
}

TEST_F(BroadcastCheckerTest, ReportsSerfCopyOfDeliveredEvent) {
  join(member);
  send(1);
  deliver(member, {0});
  deliver(member, {0}, 0);
  EXPECT_EQ(broken(), Rules{Rule::event_twice});
}

TEST_F(BroadcastCheckerTest, ReportsWrongPayloadOrSender) {
  join(member);
  send(2);
  deliver(member, {0}, hash_of_sender(), "payloae");
  deliver(member, {1}, 7);
  EXPECT_EQ(broken(), (Rules{Rule::event_damaged, Rule::event_damaged}));
}

TEST_F(BroadcastCheckerTest, ReportsUnknownAndRejectedEvents) {
  join(member);
  send(1, {.result = CommandResult::too_large});
  EXPECT_EQ(broken(), Rules{});
  deliver(member, {0, 9});
  EXPECT_EQ(broken(), (Rules{Rule::unexpected_event, Rule::unexpected_event}));
}

TEST_F(BroadcastCheckerTest, ReportsSkippedEventsWithoutExactGap) {
  join(member);
  send(7);
  deliver(member, {1});
  gap(1);
  deliver(member, {4});
  gap(2);
  deliver(member, {6});
  EXPECT_EQ(broken(), (Rules{Rule::event_lost, Rule::gap_miscounted, Rule::gap_miscounted}));
}

TEST_F(BroadcastCheckerTest, ReportsEmptyGapAndGapOfUnknownSender) {
  gap(0);
  gap(1, 7);
  EXPECT_EQ(broken(), (Rules{Rule::gap_miscounted, Rule::gap_miscounted}));
}

TEST_F(BroadcastCheckerTest, ReportsEventOfEarlierRunAfterEventOfLaterRun) {
  join(member);
  send(1);
  running_.front() = second_run;
  checker_.on_founded(tick(), second_run);
  send(1);
  deliver(member, {1, 0});
  EXPECT_EQ(broken(), Rules{Rule::out_of_order});
}

TEST_F(BroadcastCheckerTest, OnlyEventsFromBeforeJoinMayBeMissingOrReplayedLate) {
  send(2);
  join(member);
  send(2);
  gap(1);
  deliver(member, {3});
  deliver(member, {0}, 0);
  EXPECT_EQ(broken(), Rules{});
  deliver(member, {2}, 0);
  EXPECT_EQ(broken(), Rules{Rule::out_of_order});
}

TEST_F(BroadcastCheckerTest, CopyThatMayHaveComeFromASerfPeerMayBeLateButNotRepeated) {
  checker_.on_founded(tick(), serf_peer);
  join(member);
  send(2);
  deliver(member, {1});
  deliver(member, {0}, 0);
  EXPECT_EQ(broken(), Rules{});
  deliver(member, {0});
  EXPECT_EQ(broken(), Rules{Rule::event_twice});
}

TEST_F(BroadcastCheckerTest, EventsOfStoppedSenderAreOwedOnceRunningMemberHasThem) {
  join(member);
  join(witness);
  send(3);
  running_.erase(running_.begin());
  EXPECT_EQ(broken(), Rules{});
  deliver(witness, {0, 1});
  deliver(member, {0});
  EXPECT_EQ(broken(), Rules{Rule::event_lost});
  gap(1);
  EXPECT_EQ(broken(), Rules{});
}

TEST_F(BroadcastCheckerTest, SerfPeerIsOwedEventsUnlessSenderWasToldOrSlotWasReused) {
  join(serf_peer);
  send(1, {.number = 1});
  EXPECT_EQ(broken(), Rules{});
  send(1);
  EXPECT_EQ(broken(), Rules{Rule::event_lost});
  EXPECT_FALSE(checker_.may_lack(serf_peer, "1"));
  send(16, {.number = 1});
  EXPECT_EQ(broken(), Rules{});
  EXPECT_TRUE(checker_.may_lack(serf_peer, "1"));
}

TEST_F(BroadcastCheckerTest, GossipedEventsAreOwedInAnyOrder) {
  join(member);
  send(3, {}, {.kind = StopKind::hops});
  deliver(member, {2, 0}, 0);
  EXPECT_EQ(broken(), Rules{Rule::event_lost});
  gap(1, 0);
  EXPECT_EQ(broken(), Rules{});
}

}  // namespace
}  // namespace starling::sim
