// After a pause the shard hears what has waited; only then do its timers fire.
#include "core/node/pause_guard.h"

#include <gtest/gtest.h>

#include "tests/support/hand_node.h"
#include "tests/support/node_helpers.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

constexpr Instant start{1000s};

TEST(PauseGuard, TimersWaitAfterALateTurnUntilAllIsHeard) {
  PauseGuard pause_guard(start);
  pause_guard.begin(start + 50ms);
  EXPECT_FALSE(pause_guard.waits(start + 50ms)) << "a turn may come a little late";
  pause_guard.end(start + 100ms);
  pause_guard.begin(start + 60s);
  EXPECT_EQ(pause_guard.since(), start + 60s);
  EXPECT_TRUE(pause_guard.waits(start + 60s));
  pause_guard.caught_up();
  EXPECT_FALSE(pause_guard.waits(start + 60s));
  EXPECT_EQ(pause_guard.since(), Instant::min());
}

TEST(PauseGuard, PatienceEndsAndDoesNotBeginAnewBeforeTheShardHasCaughtUp) {
  PauseGuard pause_guard(start);
  pause_guard.begin(start + 10s);
  EXPECT_TRUE(pause_guard.waits(start + 10s + 999ms));
  EXPECT_FALSE(pause_guard.waits(start + 11s));
  pause_guard.end(start + 11s);
  pause_guard.begin(start + 20s);
  EXPECT_FALSE(pause_guard.waits(start + 20s)) << "it would never do anything but read";
  pause_guard.caught_up();
  pause_guard.end(start + 20s);
  pause_guard.begin(start + 30s);
  EXPECT_TRUE(pause_guard.waits(start + 30s));
}

TEST(PauseGuard, ARefutationThatWaitsIsHeardBeforeADeathIsDeclared) {
  LoneNode node = node_named("me");
  node.receive_message(Peer{.name = "peer"}.alive(1));
  node.receive_message(Peer{.name = "other", .host = 3}.alive(1));
  node.receive_message(suspect("peer", 1, "other"));
  node.take_events();
  const ByteVector ping =
      datagram_of(Ping{.sequence = SequenceNumber{1}, .node = {}, .source = {}});
  // The process stands still for a minute. Many other datagrams came first.
  node.receive_burst(ping, burst_usual, 60s);
  node.receive_burst(ping, 3, 1ms);
  node.receive_message(Peer{.name = "peer"}.alive(2));
  node.turn();
  EXPECT_EQ(node.stats().members_failed, 0u);
  EXPECT_TRUE(member_changes(node, "peer").empty());
}

TEST(PauseGuard, ADeathIsDeclaredAfterThePauseWhenNobodyObjects) {
  LoneNode node = node_named("me");
  node.receive_message(Peer{.name = "peer"}.alive(1));
  node.receive_message(suspect("peer", 1, "other"));
  node.receive_burst(datagram_of(Ping{.sequence = SequenceNumber{1}, .node = {}, .source = {}}),
                     burst_usual, 60s);
  EXPECT_EQ(node.stats().members_failed, 0u) << "not before the socket is empty";
  node.advance(5s);  // others are asked before
  EXPECT_EQ(node.stats().members_failed, 1u);
}

// A shard that has read all it got waits for the others, which may sleep until their next timer. It
// must not turn without a pause meanwhile: the machine was too busy as it is.
TEST(PauseGuard, WhoWaitsForOtherShardsRests) {
  EngineOptions options = LoneNode::options_named("me");
  options.shards = 2;
  HandNode node(options);
  node.turn_all(3);
  node.pass(1s);
  EXPECT_GT(node.turn(0).next_due, node.now());
  node.turn(1);
  node.pass(10ms);
  node.turn(0);
  EXPECT_GT(node.turn(0).next_due, node.now()) << "what was due has fired";
}

// The refutation lies in the socket of one shard; the other, which may own the member, turns first.
TEST(PauseGuard, EveryShardIsHeardBeforeADeathIsDeclared) {
  for (std::size_t socket = 0; socket < 2; ++socket) {
    EngineOptions options = LoneNode::options_named("me");
    options.shards = 2;
    HandNode node(options);
    node.receive(0, datagram_of(Peer{.name = "peer"}.alive(1)));
    node.receive(0, datagram_of(Peer{.name = "other", .host = 3}.alive(1)));
    node.receive(0, datagram_of(suspect("peer", 1, "other")));
    node.turn_all(3);
    node.pass(60s);
    node.turn(1 - socket);
    node.receive(socket, datagram_of(Peer{.name = "peer"}.alive(2)));
    node.turn_all(500);
    node.drain();
    for (const KeptEvent& kept : node.events()) {
      EXPECT_FALSE(kept.name() == "peer" && kept.is(MemberEventKind::failed))
          << "socket " << socket;
    }
  }
}

}  // namespace
}  // namespace starling::test
