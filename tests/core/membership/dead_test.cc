// Dead messages (protocol/memberlist section 10.4).
#include <gtest/gtest.h>

#include "tests/support/lone_node.h"
#include "tests/support/node_helpers.h"
#include "tests/support/peer_messages.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

TEST(SwimDead, DistinguishesLeftFromDead) {
  LoneNode node = node_named("me");
  node.receive_message(Peer{.name = "a", .host = 2}.alive(1));
  node.receive_message(Peer{.name = "b", .host = 3}.alive(1));
  node.take_events();
  node.receive_message(dead("a", 1, "a"));
  node.receive_message(dead("b", 1, "a"));
  std::vector<TraceKind> traces;
  for (const CapturedEvent& kept : node.take_events()) {
    if (kept.is<events::Trace>()) traces.push_back(kept.as<events::Trace>()->kind);
  }
  EXPECT_EQ(traces, (std::vector{TraceKind::member_left, TraceKind::member_dead}));
  node.receive_message(Peer{.name = "b", .host = 3}.alive(1));
  EXPECT_EQ(node.stats().members_alive, 1u) << "dead stays dead at the same incarnation";
  node.receive_message(Peer{.name = "b", .host = 3}.alive(2));
  EXPECT_EQ(node.stats().members_alive, 2u);
}

TEST(SwimDead, OwnDeadMessageWithoutAnIntentIsALeaveOnlyOfAStarlingMember) {
  LoneNode node = node_named("me");
  const Peer peer{.name = "starling", .host = 2};
  Alive alive = peer.alive(1);
  alive.abilities = ability_extensions;
  node.receive_message(alive);
  node.receive_message(Peer{.name = "serf", .host = 3}.alive(1));
  node.receive_message(dead("starling", 1, "starling"));
  EXPECT_EQ(node.stats().members_left, 1u);
  node.receive_message(dead("serf", 1, "serf"));
  EXPECT_EQ(node.stats().members_failed, 1u);
}

}  // namespace
}  // namespace starling::test
