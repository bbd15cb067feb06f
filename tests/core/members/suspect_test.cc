// Suspect messages (protocol/memberlist section 10.3).
#include "core/members/suspect.h"

#include <gtest/gtest.h>

#include "tests/support/lone_node.h"
#include "tests/support/node_helpers.h"
#include "tests/support/peer_messages.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

std::vector<TraceKind> traces_about(LoneNode& node, std::string_view name) {
  std::vector<TraceKind> kinds;
  for (const CapturedEvent& kept : node.take_events()) {
    if (kept.is<events::Trace>() && kept.name() == name) {
      kinds.push_back(kept.as<events::Trace>()->kind);
    }
  }
  return kinds;
}

TEST(SwimSuspect, StartsSuspicionAndCountsEachConfirmerOnce) {
  LoneNode node = node_named("me");
  for (std::uint8_t host = 2; host < 8; ++host) {
    const std::string name(1, static_cast<char>('a' + host));
    node.receive_message(Peer{.name = name, .host = host}.alive(5));
  }
  node.take_events();
  node.receive_message(suspect("c", 4, "d"));
  EXPECT_TRUE(traces_about(node, "c").empty()) << "the incarnation is stale";
  node.receive_message(suspect("unknown", 5, "d"));
  EXPECT_TRUE(traces_about(node, "unknown").empty());
  node.receive_message(suspect("c", 5, "d"));
  EXPECT_EQ(traces_about(node, "c"), std::vector{TraceKind::suspect_started});
  node.receive_message(suspect("c", 5, "d"));
  EXPECT_TRUE(traces_about(node, "c").empty()) << "a duplicate from the same accuser";
  node.receive_message(suspect("c", 5, "e"));
  EXPECT_EQ(traces_about(node, "c"), std::vector{TraceKind::suspect_confirmed});
}

// The accuser has missed the dead message and would otherwise wait out the whole suspicion.
TEST(SwimSuspect, RepliesWithDeadMessageWhenDeadMemberIsSuspected) {
  EngineOptions options = LoneNode::options_named("me");
  options.swim.detect_others = {.within = 1s};
  LoneNode node(options);
  const Peer victim{.name = "victim", .host = 2}, late{.name = "late", .host = 3};
  node.receive_message(victim.alive(1));
  node.receive_message(late.alive(1));
  node.receive_message(dead("victim", 1, "other"));
  node.advance(10s);  // the dead message reaches its transmit limit
  node.receive_message(late.alive(2));
  node.take_packets();
  for (int i = 0; i < 3; ++i) node.receive_message(suspect("victim", 1, "late"));
  const auto replies = node.take_packets();
  ASSERT_EQ(replies.size(), 1U);
  EXPECT_EQ(replies[0].to, late.endpoint());
  Scratch scratch;
  const auto reply = decode_dead(body_of(replies[0].messages.at(0)), scratch);
  EXPECT_EQ(reply->node, "victim");
  node.receive_message(suspect("victim", 2, "late"));
  EXPECT_TRUE(node.take_packets().empty()) << "no reply for an unknown incarnation";
}

}  // namespace
}  // namespace starling::test
