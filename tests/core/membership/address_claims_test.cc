#include "core/membership/address_claims.h"

#include <gtest/gtest.h>

#include "tests/support/lone_node.h"
#include "tests/support/node_helpers.h"
#include "tests/support/peer_messages.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

// A node that lists "pod" with incarnation 5, and does not probe it.
struct AddressClaim : testing::Test {
  static EngineOptions reclaiming() {
    EngineOptions options = LoneNode::options_named("me");
    options.swim.dead_node_reclaim_time = 1s;
    options.swim.probe_interval = 1h;
    return options;
  }
  AddressClaim() { node.receive_message(original.alive(5)); }
  // The replacement refutes a suspect message, as a running member does.
  bool alive_after(Duration time) {
    node.advance(time);
    const ByteVector challenge = datagram_of(suspect("pod", 10, "me"));
    for (const SentPacket& packet : node.take_packets()) {
      if (packet.to == replacement.endpoint() && std::ranges::count(packet.messages, challenge) > 0)
        node.receive_message(replacement.alive(11));
    }
    return node.stats().members_alive == 2;
  }

  const Peer original{.name = "pod", .host = 2}, replacement{.name = "pod", .host = 3};
  LoneNode node{reclaiming()};
};

TEST_F(AddressClaim, EarlyClaimAppliesAfterReclaimTime) {
  node.receive_message(replacement.alive(9));
  node.advance(10s);
  node.receive_message(dead("pod", 5, "accuser"));
  EXPECT_FALSE(alive_after(900ms));
  EXPECT_TRUE(alive_after(300ms));
}

TEST_F(AddressClaim, RefutationKeepsTheOldAddress) {
  node.receive_message(replacement.alive(9));
  node.receive_message(dead("pod", 5, "accuser"));
  node.advance(500ms);
  node.receive_message(original.alive(6));
  node.advance(5s);
  node.receive_message(dead("pod", 6, "accuser"));
  EXPECT_FALSE(alive_after(1ms)) << "the replacement's incarnation would have outranked this";
}

TEST_F(AddressClaim, ExpiredClaimIsNotApplied) {
  node.receive_message(replacement.alive(9));
  node.advance(31s);
  node.receive_message(dead("pod", 5, "accuser"));
  EXPECT_FALSE(alive_after(2s));
}

TEST_F(AddressClaim, OlderIncarnationDoesNotMoveTheMember) {
  node.receive_message(dead("pod", 5, "accuser"));
  node.advance(2s);
  node.receive_message(replacement.alive(4));
  EXPECT_FALSE(alive_after(2s));
}

TEST_F(AddressClaim, ClaimDoesNotUndoALeave) {
  node.receive_message(replacement.alive(9));
  node.receive_message(dead("pod", 5, "pod"));
  EXPECT_FALSE(alive_after(2s));
}

TEST_F(AddressClaim, SilentClaimantIsChallengedAgainAndStaysFailed) {
  node.receive_message(replacement.alive(9));
  node.receive_message(dead("pod", 5, "accuser"));
  node.advance(2s);
  EXPECT_EQ(node.stats().members_alive, 1u);
  node.take_packets();
  EXPECT_TRUE(alive_after(1s));
}

}  // namespace
}  // namespace starling::test
