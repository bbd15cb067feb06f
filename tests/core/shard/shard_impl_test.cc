// Tests a node's startup and the scheduling within a poll.
#include <gtest/gtest.h>

#include "tests/support/hand_node.h"
#include "tests/support/lone_node.h"
#include "tests/support/node_helpers.h"
#include "tests/support/peer_messages.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

TEST(SwimStart, ReportsItselfAsJoined) {
  LoneNode node = node_named("me");
  node.poll();
  EXPECT_EQ(member_events(node, MemberEventKind::join, "me"), 1u);
  const Stats stats = node.stats();
  EXPECT_EQ(stats.nodes, 1u);
  EXPECT_EQ(stats.members, 1u);
  EXPECT_EQ(stats.incarnation, 1u);
  EXPECT_EQ(stats.member_time, 1u);
}

// The node relayed hundreds of indirect pings that got no ack, so all nacks are due at once.
TEST(Poll, PingIsAckedWhileManyTimersAreDue) {
  constexpr std::uint32_t asked = 900;
  constexpr std::uint32_t batch_max = 100;
  EngineOptions options = LoneNode::options_named("me");
  options.capacity.relays_max = 1'024;
  options.swim.gossip_interval = Duration::zero();
  HandNode node(options);
  const IpAddress target = IpAddress::v4(127, 0, 0, 2);
  for (std::uint32_t i = 1; i <= asked; ++i) {
    node.receive(0, datagram_of(IndirectPing{.sequence = SequenceNumber{i},
                                             .target = target.bytes(),
                                             .port = 7946,
                                             .node = "silent",
                                             .nack = true,
                                             .source = {}}));
  }
  ASSERT_EQ(node.packets(), asked);
  const ByteVector ping =
      datagram_of(Ping{.sequence = SequenceNumber{1}, .node = {}, .source = {}});
  const Bytes datagram = ping;
  std::uint32_t nacks = 0;
  for (int i = 0; i < 100 && nacks == 0; ++i) {
    node.pass(10ms);
    nacks = node.poll().tx_count;
  }
  EXPECT_GT(nacks, 0u);
  EXPECT_LE(nacks, batch_max);
  std::uint32_t polls = 0;
  for (; nacks < asked; ++polls) {
    ASSERT_LT(polls, asked);
    const std::uint32_t filled = node.poll(0, std::span(&datagram, 1)).tx_count;
    ASSERT_GE(filled, 1u);
    EXPECT_LE(filled, 1 + batch_max);
    nacks += filled - 1;
  }
  EXPECT_EQ(node.stats().counters.pings_answered, polls);
}

}  // namespace
}  // namespace starling::test
