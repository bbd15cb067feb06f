#include "core/membership/incarnation.h"

#include <gtest/gtest.h>

#include "tests/support/lone_node.h"
#include "tests/support/node_helpers.h"
#include "tests/support/peer_messages.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

TEST(Incarnations, MemberStartsAboveClockAndSnapshot) {
  EngineOptions options = LoneNode::options_named("me");
  options.clock_incarnation = incarnation_at(1'767'226'600'000'000);
  EXPECT_EQ(LoneNode(options).stats().incarnation, 1'001u);
  options.earlier_incarnation = Incarnation{5'000};
  EXPECT_EQ(LoneNode(options).stats().incarnation, 5'001u);
}

TEST(Incarnations, SlowestClockAcceptsMemberWithFastestClock) {
  LoneNode node = node_named("me");
  node.receive_message(
      Peer{.name = "a", .host = 2}.alive(to_number(incarnation_at(UINT64_MAX)) + 1));
  EXPECT_EQ(node.stats().members_alive, 2u);
}

TEST(Incarnations, OnlyTimeRaisesTheLimit) {
  constexpr std::uint32_t limit = (1u << 31) + (1u << 20);
  LoneNode node = node_named("me");
  Peer peer{.name = "a", .host = 2};
  node.receive_message(peer.alive(UINT32_MAX));
  EXPECT_EQ(node.stats().members_alive, 1u) << "the limit also applies to an unknown name";
  for (std::uint32_t step = 0; step <= 10; ++step) node.receive_message(peer.alive(limit + step));
  node.receive_message(dead("a", UINT32_MAX, "a"));
  EXPECT_EQ(node.stats().counters.incarnations_rejected, 12u);
  node.receive_message(dead("a", limit, "a"));
  EXPECT_EQ(node.stats().members_alive, 1u);
  node.advance(1s);
  node.receive_message(peer.alive(limit + 1));
  EXPECT_EQ(node.stats().members_alive, 2u);
}

}  // namespace
}  // namespace starling::test
