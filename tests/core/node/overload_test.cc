// Whoever is late does not accuse (core/node/overload.h).
#include "core/node/overload.h"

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
const std::vector<std::byte> noise{std::byte{200}};  // a datagram of no kind

TEST(KeepUp, AnUnansweredProbeOfAPunctualNodeAccuses) {
  LoneNode node = node_with_a_peer();
  node.advance(4s);
  EXPECT_EQ(node.stats().suspicions, 1U);
}

TEST(KeepUp, WhoComesLateAccusesNobody) {
  LoneNode node = node_with_a_peer();
  // Each turn comes 300 ms after the last, whatever was due.
  for (int turn = 0; turn < 100; ++turn) node.receive_burst(noise, 1, 300ms);
  const Stats stats = node.stats();
  EXPECT_EQ(stats.suspicions, 0U);
  EXPECT_GT(stats.counters.probe_failures_ignored, 0U);
  EXPECT_GT(stats.counters.overload_episodes, 0U);
  node.advance(30s);
  EXPECT_EQ(node.stats().members_alive, 1U) << "punctual again, it finds out";
}

TEST(KeepUp, NoSuspicionEndsOnTimersThatRanWhileItWasAway) {
  LoneNode node = node_with_a_peer();
  node.receive_message(suspect("a", 1, "b"));
  node.take_events();
  node.receive_burst(noise, 1, 60s);
  EXPECT_EQ(member_events(node, MemberEventKind::failed, "a"), 0U);
  // What lay in the socket behind the first burst is heard in time.
  node.receive_message(Peer{.name = "a", .host = 2}.alive(2));
  EXPECT_EQ(node.stats().suspicions, 0U);
}

TEST(KeepUp, FullBurstsAccuseNobody) {
  LoneNode node = node_with_a_peer();
  for (int turn = 0; turn < 3000; ++turn) node.receive_burst(noise, burst_usual, 1ms);
  EXPECT_EQ(node.stats().suspicions, 0U);
}

TEST(KeepUp, SuspicionsAreNoNewsForAQueueThatDoesNotDrain) {
  EngineOptions options = LoneNode::options_named("me");
  options.swim.probe_interval = 1s;
  options.swim.push_pull_interval = Duration::zero();
  options.swim.gossip_bytes_per_second_max = 0;  // memberlist's packets and no more
  options.capacity.members_max = 2'048;
  LoneNode node(options);
  const auto name = [](int i) { return "member-" + std::to_string(i); };
  for (int i = 0; i < 2'000; ++i) node.receive_message(Peer{.name = name(i), .host = 2}.alive(1));
  // 2 000 joins are news for minutes already.
  for (int i = 0; i < 2'000; ++i) node.receive_message(suspect(name(i), 1, "b"));
  const Stats stats = node.stats();
  EXPECT_LT(stats.suspicions, 1'000U);
  EXPECT_GT(stats.counters.suspicions_ignored, 1'000U);
  // A node that is accused itself still answers.
  node.receive_message(suspect("me", 1, "b"));
  EXPECT_EQ(node.stats().counters.refutations, 1U);
}

}  // namespace
}  // namespace starling::test
