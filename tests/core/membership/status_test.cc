// Tests of Serf member status and intents (protocol/serf section 6).
#include <gtest/gtest.h>

#include "tests/support/lone_node.h"
#include "tests/support/node_helpers.h"
#include "tests/support/peer_messages.h"
#include "wire/serf_messages.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

TEST(SerfMembers, LeaveIntentBeforeDeathMarksMemberLeft) {
  LoneNode node = quiet_node();
  node.receive_message(Peer{.name = "a"}.alive(1));
  node.take_events();
  node.receive(user_datagram(LeaveIntent{.time = LamportTime{5}, .node = "a"}));
  node.receive_message(dead("a", 1, "a"));
  EXPECT_EQ(member_changes(node, "a"), (std::vector<std::string>{"status", "member-leave"}));
  EXPECT_EQ(node.stats().members_left, 1u);
  EXPECT_EQ(node.stats().member_time, 6u);
}

TEST(SerfMembers, LeavingMemberRevertsToAliveAfterTimeout) {
  LoneNode node = quiet_node();
  node.receive_message(Peer{.name = "a"}.alive(1));
  node.receive(user_datagram(LeaveIntent{.time = LamportTime{5}, .node = "a"}));
  node.take_events();
  node.advance(20s);  // the timeout is twice the longest leave: two 5 s broadcasts and a 1 s delay
  EXPECT_EQ(member_changes(node, "a"), std::vector<std::string>{});
  node.advance(20s);
  EXPECT_EQ(member_changes(node, "a"), std::vector<std::string>{"status"});
  // The member is alive again, so a death counts as a failure.
  node.receive_message(dead("a", 1, "b"));
  EXPECT_EQ(member_changes(node, "a"), std::vector<std::string>{"member-failed"});
}

TEST(SerfMembers, LeaveIntentAfterDeathChangesFailedToLeft) {
  LoneNode node = quiet_node();
  node.receive_message(Peer{.name = "a"}.alive(1));
  node.take_events();
  node.receive_message(dead("a", 1, "a"));
  node.receive(user_datagram(LeaveIntent{.time = LamportTime{5}, .node = "a"}));
  EXPECT_EQ(member_changes(node, "a"), (std::vector<std::string>{"member-failed", "member-leave"}));
}

TEST(SerfMembers, IntentForUnknownMemberIsAppliedOnJoin) {
  LoneNode node = quiet_node();
  node.receive(user_datagram(LeaveIntent{.time = LamportTime{5}, .node = "a"}));
  node.receive_message(Peer{.name = "a"}.alive(1));
  node.receive_message(dead("a", 1, "a"));
  EXPECT_EQ(node.stats().members_left, 1u);
}

TEST(SerfIntents, RefutesLeaveIntentAboutLocalMember) {
  LoneNode node = quiet_node();
  node.receive_message(Peer{.name = "a"}.alive(1));
  node.take_packets();
  node.receive(user_datagram(LeaveIntent{.time = LamportTime{7}, .node = "me"}));
  EXPECT_TRUE(gossiped(node, SerfType::leave, 1ms).empty());
  const std::vector<ByteVector> joins = gossiped(node, SerfType::join);
  ASSERT_FALSE(joins.empty());
  const auto intent = decode_join_intent(body_of(joins[0]));
  EXPECT_EQ(intent->node, "me");
  EXPECT_EQ(to_number(intent->time), 8u);
  EXPECT_EQ(node.stats().members_alive, 2u);
}

TEST(SerfIntents, PruneRemovesFailedMemberImmediately) {
  LoneNode node = quiet_node();
  node.receive_message(Peer{.name = "a"}.alive(1));
  node.receive_message(dead("a", 1, "b"));
  node.take_events();
  node.receive(user_datagram(LeaveIntent{.time = LamportTime{5}, .node = "a", .prune = true}));
  EXPECT_EQ(member_changes(node, "a"), (std::vector<std::string>{"member-leave", "member-reap"}));
  EXPECT_EQ(node.stats().members, 1u);
}

// Accepting such a time would make every later intent about that member look stale.
TEST(SerfIntents, IntentWithImplausibleTimeIsDropped) {
  LoneNode node = quiet_node();
  node.receive_message(Peer{.name = "peer"}.alive(1));
  for (const std::string_view about : {"peer", "unknown"}) {
    node.receive(user_datagram(LeaveIntent{.time = LamportTime{UINT64_MAX}, .node = about}));
    node.receive(user_datagram(JoinIntent{.time = LamportTime{UINT64_MAX - 1}, .node = about}));
  }
  EXPECT_TRUE(gossiped(node, SerfType::leave).empty());
  EXPECT_EQ(node.stats().counters.messages_dropped, 4u);
  EXPECT_EQ(node.stats().members_leaving, 0u);
  node.receive(user_datagram(LeaveIntent{.time = LamportTime{7}, .node = "peer"}));
  EXPECT_EQ(node.stats().members_leaving, 1u);
}

}  // namespace
}  // namespace starling::test
