// Tests heartbeats (core/detector/heartbeat.h).
#include "core/detector/heartbeat.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "tests/support/scripted_cluster.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

TEST(Heartbeat, UnresponsiveMemberFailsWithinDetectionTime) {
  for (const auto& [text, time] : {std::pair("1s", 1000ms), {"200ms", 200ms}, {"50ms", 50ms}}) {
    ScriptedCluster cluster({.first_detect = text});
    const Instant silent = cluster.now();
    cluster.silence(0);
    cluster.run(time);
    ASSERT_TRUE(cluster.failed.contains("p0")) << text;
    EXPECT_LE(cluster.failed["p0"] - silent, time * 4 / 5) << text;
    EXPECT_GE(cluster.failed["p0"] - silent, time / 2 - 2ms) << text;
    EXPECT_EQ(cluster.failed.size(), 1U);
    EXPECT_FALSE(cluster.deaths_spread(0).empty());
  }
}

TEST(Heartbeat, NoHeartbeatsWithoutDetectionTime) {
  ScriptedCluster cluster({});
  cluster.silence(0);
  cluster.run(3s);
  EXPECT_EQ(cluster.counters().heartbeats_sent, 0u);
  EXPECT_TRUE(cluster.failed.empty());
}

TEST(Heartbeat, DetectOthersAppliesToUntaggedMembers) {
  ScriptedSetup setup;
  setup.options.swim.detect_others = {.within = 1s};
  ScriptedCluster cluster(setup);
  cluster.silence(0);
  EXPECT_TRUE(cluster.run_until_failed("p0", 1s));
}

TEST(Heartbeat, ShorterDetectionTimeAppliesImmediately) {
  ScriptedCluster cluster({.detect = "1m", .warm_up = 30s});
  for (int i = 0; i < 20; ++i)
    cluster.announce({.name = cluster.name(i), .host = i, .detect = "1s", .incarnation = 2});
  cluster.run(2s);
  cluster.silence(0, 4);
  cluster.run(1s);
  EXPECT_EQ(cluster.failed.size(), 4u);
}

TEST(Heartbeat, PauseBelowHalfDetectionTimeIsTolerated) {
  // Each cluster sees one pause, because a pause raises the detection time.
  for (Duration phase = 0ms; phase < 250ms; phase += 20ms) {
    ScriptedCluster cluster({.peers = 5, .first_detect = "1s", .warm_up = 2s + phase});
    cluster.pause(0);
    cluster.run(480ms);
    cluster.restore(0);
    cluster.run(700ms);
    EXPECT_TRUE(cluster.failed.empty());
    EXPECT_TRUE(cluster.deaths_spread(0).empty());
  }
}

TEST(Heartbeat, IsolatedNodeDeclaresNoFailures) {
  ScriptedCluster cluster({.detect = "1s"});
  cluster.silence(0, 20);
  cluster.run(3s);
  EXPECT_TRUE(cluster.failed.empty());
  EXPECT_GT(cluster.counters().quorum_probes, 0U);
}

TEST(Heartbeat, OnlyPeerWithFiftyPercentLossDoesNotFail) {
  ScriptedCluster cluster({.peers = 1, .detect = "1s"});
  Rng rng(1);
  cluster.acks = [&](int, std::string_view) { return rng.below(2) == 0; };
  cluster.run(60s);
  EXPECT_GT(cluster.counters().quorum_probes, 0u);
  EXPECT_EQ(cluster.counters().heartbeat_failures, 0u);
}

TEST(Heartbeat, DetectionRestartsAfterLocalStall) {
  ScriptedCluster cluster({.detect = "1s"});
  cluster.silence(0);
  cluster.run(400ms);  // retries or a quorum probe are in progress
  cluster.lone().receive_burst(datagram_of(Nack{}), 1, 2s);
  EXPECT_FALSE(cluster.run_until_failed("p0", 300ms));
  EXPECT_TRUE(cluster.run_until_failed("p0", 700ms));
}

TEST(Heartbeat, OverloadedNodeGivesNoVerdictUntilItKeepsUp) {
  ScriptedCluster cluster({.first_detect = "1s"});
  cluster.silence(0);
  const ByteVector noise = datagram_of(Nack{});
  for (int poll = 0; poll < 2'000; ++poll) cluster.lone().receive_burst(noise, rx_burst_size, 1ms);
  EXPECT_EQ(cluster.counters().quorum_probes, 0u);
  EXPECT_TRUE(cluster.run_until_failed("p0", 1s));
}

TEST(Heartbeat, DryRunOnlyCountsAndTraces) {
  ScriptedCluster cluster({.detect = "1s,dry-run"});
  cluster.pause(0);
  cluster.run(2s);
  EXPECT_EQ(cluster.counters().heartbeat_failures_dry_run, 1U);
  EXPECT_TRUE(cluster.failed.empty());
  EXPECT_TRUE(cluster.sent_about(MessageType::dead, "p0").empty());
  cluster.restore(0);
  cluster.run(1s);
  EXPECT_EQ(cluster.traces(TraceKind::dry_run_failure, "p0").size(), 1u);
}

TEST(Heartbeat, MissingMajorityRaisesSuspicionExceptInDryRun) {
  for (const bool dry_run : {false, true}) {
    ScriptedCluster cluster({.first_detect = dry_run ? "200ms,dry-run" : "200ms"});
    cluster.silence(0, 15);
    cluster.run(900ms);  // shorter than a SWIM probe
    EXPECT_EQ(cluster.traces(TraceKind::suspect_started, "p0").size(), dry_run ? 0u : 1u);
    EXPECT_TRUE(cluster.failed.empty());
  }
}

TEST(Heartbeat, RelayedAckDisarmsUntilNextDirectAck) {
  ScriptedCluster cluster({.first_detect = "1s"});
  cluster.cut_direct_path(0);
  cluster.run(10s);
  EXPECT_EQ(cluster.counters().quorum_probes, 1u);
  cluster.sent.clear();
  cluster.silence(0);
  EXPECT_FALSE(cluster.run_until_failed("p0", 2s)) << "only SWIM detects a failure now";
  EXPECT_GE(cluster.heartbeats_to("p0"), 7u);
  cluster.restore(0);
  cluster.run(300ms);
  cluster.silence(0);
  EXPECT_TRUE(cluster.run_until_failed("p0", 750ms));
}

TEST(Heartbeat, ReturnedMemberIsNotDeclaredDeadAgainBeforeDirectAck) {
  ScriptedCluster cluster({.first_detect = "1s"});
  cluster.silence(0);
  ASSERT_TRUE(cluster.run_until_failed("p0", 1s));
  cluster.refute(0, 2);
  cluster.run(3s);
  EXPECT_EQ(cluster.counters().heartbeat_failures, 1u);
  EXPECT_EQ(cluster.counters().quorum_probes, 1u);
}

TEST(Heartbeat, DeadMemberIsNotifiedUntilItRefutes) {
  ScriptedCluster cluster({.first_detect = "1s"});
  cluster.silence(0);
  cluster.run(32s);  // gossip has ended
  cluster.sent.clear();
  cluster.run(10s);
  EXPECT_GE(cluster.sent_about(MessageType::dead, "p0").size(), 7u);
  EXPECT_LE(cluster.sent_about(MessageType::dead, "p0").size(), 11u);
  EXPECT_EQ(cluster.heartbeats_to("p0"), 0u) << "the ack to a brief ping carries no refutation";
  cluster.restore(0);
  cluster.refute(0, 2);
  cluster.sent.clear();
  cluster.failed.clear();
  cluster.run(2s);
  EXPECT_TRUE(cluster.sent_about(MessageType::dead, "p0").empty());
  cluster.silence(0);
  EXPECT_TRUE(cluster.run_until_failed("p0", 1s)) << "heartbeats have resumed";
}

TEST(Heartbeat, LostRefutationTriggersSuspectWithHigherIncarnation) {
  ScriptedCluster cluster({.detect = "1s"});
  cluster.silence(0);
  cluster.run(2s);
  cluster.restore(0);
  cluster.run(1500ms);
  const std::vector<SentMessage> suspects = cluster.sent_about(MessageType::suspect, "p0");
  ASSERT_FALSE(suspects.empty());
  EXPECT_GE(suspects.back().incarnation, 2u) << "the member has already refuted incarnation 1";
}

// The usual case: another observer declares the death while the local quorum probe is running.
TEST(Heartbeat, ResumesAfterDeathDeclaredByAnotherObserver) {
  ScriptedCluster cluster({.first_detect = "1s"});
  cluster.silence(0);
  ASSERT_TRUE(cluster.run_until_quorum_probe(1s));
  cluster.deliver(dead("p0", 1, "p1"));
  cluster.run(10s);
  EXPECT_EQ(cluster.counters().heartbeat_failures, 0u);
  cluster.restore(0);
  cluster.refute(0, 2);
  cluster.run(1s);
  cluster.failed.clear();
  cluster.silence(0);
  EXPECT_TRUE(cluster.run_until_failed("p0", 1s));
}

TEST(Heartbeat, ResumesPromptlyAfterLongOutage) {
  ScriptedCluster cluster({.detect = "1s"});
  cluster.silence(0, 4);
  cluster.step = 10ms;
  cluster.run(300s);
  cluster.step = 1ms;
  ASSERT_EQ(cluster.failed.size(), 4u);
  for (int i = 0; i < 4; ++i) {
    cluster.restore(i);
    cluster.refute(i, 2);
  }
  cluster.run(1500ms);
  cluster.failed.clear();
  cluster.silence(0, 4);
  cluster.run(1s);
  EXPECT_EQ(cluster.failed.size(), 4u);
}

TEST(Heartbeat, QuorumProbeDoesNotFailNewerIncarnation) {
  ScriptedCluster cluster({.detect = "1s"});
  cluster.silence(0);
  ASSERT_TRUE(cluster.run_until_quorum_probe(1s));
  cluster.run(200ms);
  cluster.refute(0, 2);
  EXPECT_FALSE(cluster.run_until_failed("p0", 480ms));
}

TEST(Heartbeat, MemberThatNeverAckedGetsHalfItsDetectionTime) {
  ScriptedCluster cluster({.first_detect = "10s", .warm_up = 0s});
  cluster.silence(0);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.heartbeats_to("p0") > 0; }, 4s));
  cluster.run(4900ms);
  EXPECT_EQ(cluster.counters().heartbeat_failures, 0u);
}

TEST(Heartbeat, MemberThatNeverAcksIsPingedOncePerSecond) {
  ScriptedCluster cluster({.peers = 0, .warm_up = 0s});
  cluster.silence(99);
  cluster.announce({.name = "forged", .host = 99, .detect = "20ms"});
  cluster.run(61s);
  EXPECT_LE(cluster.datagrams[99], 150U) << "includes SWIM probes and suspect messages";
}

// An untrusted sender in an unencrypted cluster announces a victim's address and forges its acks.
TEST(Heartbeat, ForgedMemberCausesBoundedTrafficToVictim) {
  ScriptedCluster cluster({});
  cluster.silence(99);
  cluster.announce({.name = "forged", .host = 99, .detect = "20ms"});
  cluster.run(1500ms);
  std::size_t forged = 1;
  for (std::uint32_t index = 0; index < 32; ++index, ++forged)
    cluster.deliver(Ack{.sequence = SequenceNumber{heartbeat_sequence_bit | index << 2}}, 99);
  cluster.datagrams.clear();
  cluster.sent.clear();
  for (std::uint32_t round = 0; round < 60; ++round, ++forged) {
    cluster.announce({.name = "forged", .host = 99, .detect = "20ms", .incarnation = 2 + round});
    cluster.run(1s);
  }
  const std::size_t relayed = cluster.sent_about(MessageType::indirect_ping, "forged").size();
  EXPECT_LE(cluster.datagrams[99] + relayed, 10 * forged) << relayed << " through voters";
}

TEST(Heartbeat, AckOfEarlierHeartbeatDoesNotDelayVerdict) {
  ScriptedCluster cluster({.first_detect = "1s"});
  cluster.run(250ms);
  const auto earlier = std::ranges::find_if(cluster.sent, &SentMessage::is_heartbeat);
  ASSERT_NE(earlier, cluster.sent.end());
  const Ack stale{.sequence = earlier->sequence};
  cluster.silence(0);
  for (int i = 0; i < 75; ++i) {
    cluster.deliver(stale, 0);
    cluster.run(10ms);
  }
  EXPECT_TRUE(cluster.failed.contains("p0"));
}

TEST(Heartbeat, BriefPingGetsAckWithoutGossip) {
  LoneNode node(scripted_options());
  node.receive_message(Peer{.name = "news", .host = 10}.alive(1));
  node.take_packets();
  node.receive_message(Ping{.sequence = SequenceNumber{7},
                            .node = "me",
                            .source = {},
                            .digest_summary = digest_summary_brief});
  const std::vector<SentPacket> packets = node.take_packets();
  ASSERT_EQ(packets.size(), 1U);
  EXPECT_LE(packets[0].bytes.size(), 32U);
}

TEST(Heartbeat, EachShardObservesItsOwnMembers) {
  for (const std::uint32_t shards : {2u, 8u}) {
    ScriptedCluster cluster({.detect = "1s", .shards = shards});
    cluster.silence(3, 7);
    cluster.run(750ms);
    for (int i = 0; i < 20; ++i) {
      EXPECT_GT(cluster.heartbeats_to(cluster.name(i)), 0u) << i;
      EXPECT_EQ(cluster.failed.contains(cluster.name(i)), i >= 3 && i < 7) << i << " " << shards;
    }
  }
}

}  // namespace
}  // namespace starling::test
