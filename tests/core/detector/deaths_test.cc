// Tests the repeats of recent deaths (core/detector/deaths.h).
#include "core/detector/deaths.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <set>

#include "tests/support/scripted_cluster.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

// Returns the number of messages that were sent from `from` to before `to`.
std::ptrdiff_t count_between(const std::vector<SentMessage>& messages, Instant from, Instant to) {
  return std::ranges::count_if(
      messages, [&](const SentMessage& message) { return message.at >= from && message.at < to; });
}

TEST(Deaths, ConfirmedDeathIsRepeatedAsDeadAndThenAsSuspect) {
  for (const std::uint32_t shards : {1u, 2u, 8u}) {
    SCOPED_TRACE(shards);
    ScriptedCluster cluster({.first_detect = "1s", .shards = shards});
    cluster.silence(0);
    ASSERT_TRUE(cluster.run_until_failed("p0", 1s));
    const Instant death = cluster.now();
    cluster.run(12s);
    const std::vector<SentMessage> deads = cluster.deaths_spread(0);
    EXPECT_GT(count_between(deads, death + 800ms, death + 1100ms), 0);
    EXPECT_EQ(count_between(deads, death + 2s, Instant::max()), 0);
    const std::vector<SentMessage> suspects = cluster.sent_about(MessageType::suspect, "p0");
    EXPECT_GT(count_between(suspects, death + 7800ms, death + 8100ms), 0);
    EXPECT_EQ(count_between(suspects, death + 8100ms, Instant::max()), 0);
  }
}

TEST(Deaths, UnconfirmedDeathIsNeverSpreadAsDead) {
  for (const std::uint32_t shards : {1u, 2u}) {
    ScriptedCluster cluster({.peers = 6, .detect = "1s", .shards = shards});
    cluster.silence(0, 5);
    cluster.step = 10ms;
    ASSERT_TRUE(cluster.run_until([&] { return cluster.failed.size() == 5; }, 60s));
    cluster.deliver(suspect("p0", 1, "p5"), 5);
    cluster.run(12s);
    EXPECT_EQ(cluster.counters().deaths_unconfirmed, 5u);
    for (int peer = 0; peer < 5; ++peer) {
      EXPECT_TRUE(cluster.deaths_spread(peer).empty()) << peer;
      const Instant death = cluster.failed[cluster.name(peer)];
      EXPECT_GT(count_between(cluster.sent_about(MessageType::suspect, cluster.name(peer)),
                              death + 7800ms, death + 8100ms),
                0)
          << peer;
    }
  }
}

TEST(Deaths, SuspectMessageAboutDeadMemberIsNotAnsweredWithDead) {
  ScriptedCluster cluster({});
  cluster.deliver(dead("p0", 1, "p1"));
  cluster.run(3s);
  cluster.sent.clear();
  cluster.deliver(suspect("p0", 1, "p2"), 2);
  cluster.run(1s);
  EXPECT_TRUE(cluster.deaths_spread(0).empty());
}

TEST(Deaths, PausedNodeRepeatsOldVerdictOnlyAsSuspect) {
  ScriptedCluster cluster({});
  cluster.deliver(dead("p0", 1, "p1"));
  cluster.run(500ms);
  cluster.sent.clear();
  cluster.lone().receive_burst(datagram_of(Nack{}), 1, 1500ms);
  cluster.run(1s);
  EXPECT_TRUE(cluster.deaths_spread(0).empty());
  EXPECT_FALSE(cluster.sent_about(MessageType::suspect, "p0").empty());
}

TEST(Deaths, RefutedDeathAndLeaveAreNotRepeated) {
  ScriptedCluster cluster({});
  cluster.deliver(dead("p0", 1, "p2"));
  cluster.deliver(dead("p1", 1, "p1"));
  cluster.refute(0, 2);
  cluster.run(3s);
  EXPECT_EQ(count_between(cluster.deaths_spread(0), cluster.now() - 2900ms, Instant::max()), 0);
  cluster.run(7s);
  EXPECT_TRUE(cluster.sent_about(MessageType::suspect, "p0").empty());
  EXPECT_TRUE(cluster.sent_about(MessageType::suspect, "p1").empty());
}

TEST(Deaths, DeathsBeyondTheRingAreCountedAndTheRestRepeated) {
  ScriptedSetup setup{.peers = 2};
  setup.options.capacity.members_max = 4'096;
  ScriptedCluster cluster(setup);
  for (std::size_t i = 0; i < Deaths::recent_max + 3; ++i) {
    const std::string name = "guest" + std::to_string(i);
    cluster.announce({.name = name, .host = 9});
    cluster.deliver(dead(name, 1, "p0"));
  }
  cluster.run(12s);
  EXPECT_EQ(cluster.counters().death_repeats_dropped, 3u);
  std::set<std::string> repeated;
  for (const SentMessage& message : cluster.sent) {
    if (message.type == MessageType::suspect) repeated.insert(message.node);
  }
  EXPECT_EQ(repeated.size(), Deaths::recent_max);
}

}  // namespace
}  // namespace starling::test
