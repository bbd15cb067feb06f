// Tests that an overloaded node does not suspect its peers (core/state/overload.h).
#include "core/state/overload.h"

#include <gtest/gtest.h>

#include "tests/support/node_helpers.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

LoneNode node_with_a_peer() {
  EngineOptions options = LoneNode::options_named("me");
  options.swim.push_pull_interval = Duration::zero();
  LoneNode node(options);
  node.receive_message(Peer{.name = "a", .host = 2}.alive(1));
  return node;
}
const std::vector<std::byte> noise{std::byte{200}};  // a datagram with an unknown message type

TEST(Overload, HealthyNodeSuspectsAfterFailedProbe) {
  LoneNode node = node_with_a_peer();
  node.advance(4s);
  EXPECT_EQ(node.stats().suspicions, 1U);
}

TEST(Overload, LatePollsSuppressSuspicions) {
  LoneNode node = node_with_a_peer();
  // A probe is due every second, so each poll is more than half a probe timeout late.
  for (int poll = 0; poll < 30; ++poll) node.receive_burst(noise, 1, 1300ms);
  const Stats stats = node.stats();
  EXPECT_EQ(stats.counters.suspicions_started, 0U);
  EXPECT_GT(stats.counters.probe_failures_ignored, 0U);
  EXPECT_GT(stats.counters.overload_episodes, 0U);
  node.advance(30s);
  EXPECT_EQ(node.stats().members_alive, 1U) << "the failure is detected once polls are on time";
}

TEST(Overload, SuspicionDoesNotExpireDuringPause) {
  LoneNode node = node_with_a_peer();
  node.receive_message(suspect("a", 1, "b"));
  node.take_events();
  node.receive_burst(noise, 1, 60s);
  EXPECT_EQ(member_events(node, MemberEventKind::failed, "a"), 0U);
  // A refutation queued in the socket behind the first burst is still processed in time.
  node.receive_message(Peer{.name = "a", .host = 2}.alive(2));
  EXPECT_EQ(node.stats().suspicions, 0U);
}

TEST(Overload, FullBurstsSuppressSuspicions) {
  LoneNode node = node_with_a_peer();
  for (int poll = 0; poll < 3000; ++poll) node.receive_burst(noise, rx_burst_size, 1ms);
  EXPECT_EQ(node.stats().suspicions, 0U);
}

TEST(Overload, IgnoresSuspicionsWhileGossipQueueIsBacklogged) {
  EngineOptions options = LoneNode::options_named("me");
  options.swim.probe_interval = 1s;
  options.swim.push_pull_interval = Duration::zero();
  options.swim.gossip_bytes_per_second_max = 0;  // only memberlist's fixed gossip rounds
  options.capacity.members_max = 2'048;
  LoneNode node(options);
  const auto name = [](int i) { return "member-" + std::to_string(i); };
  for (int i = 0; i < 2'000; ++i) node.receive_message(Peer{.name = name(i), .host = 2}.alive(1));
  // The 2,000 joins alone take minutes to gossip.
  for (int i = 0; i < 2'000; ++i) node.receive_message(suspect(name(i), 1, "b"));
  const Stats stats = node.stats();
  EXPECT_LT(stats.suspicions, 1'000U);
  EXPECT_GT(stats.counters.suspicions_ignored, 1'000U);
  // The node still refutes suspicions about itself.
  node.receive_message(suspect("me", 1, "b"));
  EXPECT_EQ(node.stats().counters.refutations, 1U);
}

}  // namespace
}  // namespace starling::test
