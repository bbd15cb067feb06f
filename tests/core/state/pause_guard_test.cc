// Tests that after a pause a shard processes pending input before its timers fire.
#include "core/state/pause_guard.h"

#include <gtest/gtest.h>

#include "tests/support/hand_node.h"
#include "tests/support/node_helpers.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

constexpr Instant guard_start{1000s};

TEST(PauseGuard, TimersWaitAfterLatePollUntilCaughtUp) {
  PauseGuard pause_guard(guard_start);
  pause_guard.begin(guard_start + 50ms);
  EXPECT_FALSE(pause_guard.waits(guard_start + 50ms)) << "a slightly late poll is tolerated";
  pause_guard.end(guard_start + 100ms);
  pause_guard.begin(guard_start + 60s);
  EXPECT_EQ(pause_guard.since(), guard_start + 60s);
  EXPECT_TRUE(pause_guard.waits(guard_start + 60s));
  pause_guard.caught_up();
  EXPECT_FALSE(pause_guard.waits(guard_start + 60s));
  EXPECT_EQ(pause_guard.since(), Instant::min());
}

TEST(PauseGuard, WaitExpiresAndDoesNotRestartUntilCaughtUp) {
  PauseGuard pause_guard(guard_start);
  pause_guard.begin(guard_start + 10s);
  EXPECT_TRUE(pause_guard.waits(guard_start + 10s + 999ms));
  EXPECT_FALSE(pause_guard.waits(guard_start + 11s));
  pause_guard.end(guard_start + 11s);
  pause_guard.begin(guard_start + 20s);
  EXPECT_FALSE(pause_guard.waits(guard_start + 20s))
      << "a saturated shard would never run its timers";
  pause_guard.caught_up();
  pause_guard.end(guard_start + 20s);
  pause_guard.begin(guard_start + 30s);
  EXPECT_TRUE(pause_guard.waits(guard_start + 30s));
}

TEST(PauseGuard, PendingRefutationIsProcessedBeforeSuspicionExpires) {
  LoneNode node = node_named("me");
  node.receive_message(Peer{.name = "peer"}.alive(1));
  node.receive_message(Peer{.name = "other", .host = 3}.alive(1));
  node.receive_message(suspect("peer", 1, "other"));
  node.take_events();
  const ByteVector ping =
      datagram_of(Ping{.sequence = SequenceNumber{1}, .node = {}, .source = {}});
  // The process pauses for a minute. Many other datagrams are queued before the refutation.
  node.receive_burst(ping, rx_burst_size, 60s);
  node.receive_burst(ping, 3, 1ms);
  node.receive_message(Peer{.name = "peer"}.alive(2));
  node.poll();
  EXPECT_EQ(node.stats().members_failed, 0u);
  EXPECT_TRUE(member_changes(node, "peer").empty());
}

TEST(PauseGuard, DeclaresDeathAfterPauseIfNotRefuted) {
  LoneNode node = node_named("me");
  node.receive_message(Peer{.name = "peer"}.alive(1));
  node.receive_message(suspect("peer", 1, "other"));
  node.receive_burst(datagram_of(Ping{.sequence = SequenceNumber{1}, .node = {}, .source = {}}),
                     rx_burst_size, 60s);
  EXPECT_EQ(node.stats().members_failed, 0u) << "not before the socket is empty";
  node.advance(5s);  // time for the quorum probe
  EXPECT_EQ(node.stats().members_failed, 1u);
}

// A shard that has drained its input waits for the others, which may sleep until their next timer.
// It must not busy-poll meanwhile, because the machine is already overloaded.
TEST(PauseGuard, DoesNotSpinWhileWaitingForOtherShards) {
  EngineOptions options = LoneNode::options_named("me");
  options.shards = 2;
  HandNode node(options);
  node.poll_all(3);
  node.pass(1s);
  EXPECT_GT(node.poll(0).next_due, node.now());
  node.poll(1);
  node.pass(10ms);
  node.poll(0);
  EXPECT_GT(node.poll(0).next_due, node.now()) << "expired timers have fired";
}

// The refutation is in one shard's socket. The other shard, which may own the member, polls first.
TEST(PauseGuard, DrainsAllShardsBeforeDeclaringDeath) {
  for (std::size_t socket = 0; socket < 2; ++socket) {
    EngineOptions options = LoneNode::options_named("me");
    options.shards = 2;
    HandNode node(options);
    node.receive(0, datagram_of(Peer{.name = "peer"}.alive(1)));
    node.receive(0, datagram_of(Peer{.name = "other", .host = 3}.alive(1)));
    node.receive(0, datagram_of(suspect("peer", 1, "other")));
    node.poll_all(3);
    node.pass(60s);
    node.poll(1 - socket);
    node.receive(socket, datagram_of(Peer{.name = "peer"}.alive(2)));
    node.poll_all(500);
    node.drain();
    for (const CapturedEvent& kept : node.events()) {
      EXPECT_FALSE(kept.name() == "peer" && kept.is(MemberEventKind::failed))
          << "socket " << socket;
    }
  }
}

}  // namespace
}  // namespace starling::test
