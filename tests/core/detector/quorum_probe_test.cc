// Tests the verdicts of quorum probes (core/detector/quorum_probe.h).
#include "core/detector/quorum_probe.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "core/detector/quorum_round.h"
#include "tests/support/scripted_cluster.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

// Whether p0 is declared dead in a cluster of `addresses`, if the node reaches `reached` voters.
bool gets_verdict(int addresses, int reached, std::uint32_t shards) {
  ScriptedCluster cluster({.peers = addresses - 1, .first_detect = "1s", .shards = shards});
  cluster.silence(0, addresses - 1 - reached);
  const bool failed = cluster.run_until_failed("p0", 2s);
  EXPECT_GT(cluster.counters().quorum_probes, 0u);
  EXPECT_EQ(cluster.deaths_spread(0).empty(), !failed || addresses == 2);
  return failed;
}

class QuorumProbeOnShards : public testing::TestWithParam<std::uint32_t> {};
INSTANTIATE_TEST_SUITE_P(, QuorumProbeOnShards, testing::Values(1u, 2u, 8u),
                         testing::PrintToStringParamName());

TEST_P(QuorumProbeOnShards, ClusterOfTwoDecidesWithoutVoters) {
  EXPECT_TRUE(gets_verdict(2, 0, GetParam()));
}

TEST_P(QuorumProbeOnShards, VerdictNeedsMoreThanHalfOfTheAddresses) {
  for (const auto& [addresses, needed] : {std::pair(3, 1), {4, 2}, {17, 8}, {18, 9}, {257, 128}}) {
    EXPECT_TRUE(gets_verdict(addresses, needed, GetParam())) << addresses;
    EXPECT_FALSE(gets_verdict(addresses, needed - 1, GetParam())) << addresses;
  }
}

TEST_P(QuorumProbeOnShards, SampledClusterDecidesWithTwoThirdsButNotWithHalf) {
  EXPECT_TRUE(gets_verdict(600, 400, GetParam()));
  EXPECT_FALSE(gets_verdict(600, 299, GetParam()));
}

TEST_P(QuorumProbeOnShards, AnyAckEndsProbeWithoutVerdict) {
  for (const PathState path : {PathState::healthy, PathState::indirect, PathState::tcp_only}) {
    SCOPED_TRACE(to_text(path));
    ScriptedCluster cluster({.first_detect = "1s", .shards = GetParam()});
    cluster.host(0).direct = false;
    if (path != PathState::tcp_only) cluster.host(0).tcp = ScriptedHost::Tcp::ignore;
    cluster.relays = [](int, int) { return false; };
    ASSERT_TRUE(cluster.run_until_quorum_probe(1s));
    if (path == PathState::healthy) cluster.host(0).direct = true;
    if (path == PathState::indirect) cluster.relays = nullptr;
    cluster.run(70ms);  // the second round
    EXPECT_EQ(cluster.explain("p0").path, path);
    const std::uint64_t packets = cluster.counters().quorum_probe_packets;
    EXPECT_FALSE(cluster.run_until_failed("p0", 1s));
    EXPECT_EQ(cluster.counters().quorum_probe_packets, packets);
  }
}

TEST_P(QuorumProbeOnShards, OneBridgingVoterAmongTwoHundredPreventsVerdict) {
  for (const int bridge : {1, 100, 200}) {
    ScriptedCluster cluster({.peers = 201, .first_detect = "1s", .shards = GetParam()});
    cluster.cut_direct_path(0);
    cluster.relays = [bridge](int voter, int) { return voter == bridge; };
    EXPECT_FALSE(cluster.run_until_failed("p0", 1500ms)) << bridge;
    EXPECT_EQ(cluster.explain("p0").relay, cluster.endpoint(bridge));
  }
}

// The voters are distant, the target is close, and only the direct path to the target is broken.
TEST(QuorumProbe, MemberReachedByDistantVotersDoesNotFail) {
  for (const Duration trip : {100ms, 150ms, 170ms, 200ms, 240ms}) {
    ScriptedCluster cluster({.first_detect = "1s"});
    for (int voter = 1; voter < 20; ++voter) cluster.host(voter).round_trip = trip;
    cluster.cut_direct_path(0);
    EXPECT_FALSE(cluster.run_until_failed("p0", 3s)) << trip / 1ms << " ms";
  }
}

// The nearby voters are a majority, but only one distant voter still reaches the target.
TEST(QuorumProbe, DistantBridgingVoterPreventsVerdict) {
  ScriptedCluster cluster({.first_detect = "1s"});
  cluster.host(7).round_trip = 60ms;
  cluster.cut_direct_path(0);
  cluster.relays = [](int voter, int) { return voter == 7; };
  EXPECT_FALSE(cluster.run_until_failed("p0", 3s));
}

TEST(QuorumProbe, RefusedTcpPingDoesNotReplaceMajority) {
  for (const bool majority : {true, false}) {
    ScriptedCluster cluster({.first_detect = "1s"});
    cluster.silence(1, majority ? 1 : 15);
    cluster.reject(0);
    EXPECT_EQ(cluster.run_until_failed("p0", 2s), majority);
    EXPECT_FALSE(cluster.dials[0].empty());
    EXPECT_EQ(cluster.counters().process_exits_detected, 0u);
  }
}

// Connections that an untrusted sender leaves idle occupy every session.
TEST(QuorumProbe, IdleInboundConnectionsDoNotPreventVerdict) {
  const ScriptedSetup setup{.first_detect = "1s"};
  ScriptedCluster cluster(setup);
  for (std::uint32_t i = 0; i < setup.options.capacity.streams_max; ++i) {
    cluster.lone().stream_event({.kind = StreamEvent::Kind::accepted,
                                 .stream = StreamId{stream_accepted_bit | i},
                                 .peer = cluster.endpoint(500 + static_cast<int>(i))});
  }
  cluster.silence(0);
  EXPECT_TRUE(cluster.run_until_failed("p0", 750ms))
      << cluster.counters().streams_refused << " streams refused, " << cluster.dials[0].size()
      << " TCP pings";
}

// The node's network stalls. It delivers the replies to the first rounds late, and nothing after.
TEST(QuorumProbe, RepliesQueuedDuringNetworkStallGiveNoVerdict) {
  for (Duration stall = 0ms; stall < 250ms; stall += 30ms) {
    ScriptedCluster cluster({.first_detect = "1s"});
    cluster.silence(0);
    ASSERT_TRUE(cluster.run_until_quorum_probe(1s));
    for (int voter = 1; voter < 20; ++voter) cluster.pause(voter);
    cluster.run(130ms + stall);
    for (int voter = 1; voter < 20; ++voter) cluster.restore(voter);
    cluster.silence(1, 20);
    EXPECT_FALSE(cluster.run_until_failed("p0", 1s)) << stall / 1ms << " ms";
  }
}

TEST(QuorumProbe, LocalStallInLastRoundGivesNoVerdict) {
  ScriptedCluster cluster({.first_detect = "1s"});
  cluster.silence(0);
  ASSERT_TRUE(cluster.run_until_quorum_probe(1s));
  cluster.run(300ms);
  cluster.lone().receive_burst(datagram_of(Nack{}), 1, 90ms);
  EXPECT_FALSE(cluster.run_until_failed("p0", 250ms));
  EXPECT_EQ(cluster.counters().quorum_probes_deferred, 1u);
  EXPECT_TRUE(cluster.run_until_failed("p0", 500ms));
}

TEST(QuorumProbe, AcksOfEarlierProbeDoNotCount) {
  for (const bool from_target : {true, false}) {
    ScriptedCluster cluster({.detect = "1s"});
    cluster.silence(1);
    ASSERT_TRUE(cluster.run_until_failed("p1", 1s));
    std::vector<SentMessage> earlier = cluster.sent;
    std::erase_if(earlier, [&](const SentMessage& ping) {
      return !ping.is_quorum_ping() || (ping.host == 1) != from_target;
    });
    cluster.silence(0, from_target ? 1 : 18);
    for (int i = 0; i < 15; ++i) {
      for (const SentMessage& ping : earlier)
        cluster.deliver(Ack{.sequence = ping.sequence}, ping.host);
      cluster.run(50ms);
    }
    EXPECT_EQ(cluster.failed.contains("p0"), from_target);
  }
}

TEST(QuorumProbe, RepliesFromUnaskedVotersOrFutureRoundsDoNotCount) {
  ScriptedCluster cluster({.first_detect = "1s"});
  cluster.silence(0, 20);
  ASSERT_TRUE(cluster.run_until_quorum_probe(1s));
  QuorumSequence forged = QuorumSequence::unpack(
      std::ranges::find_if(cluster.sent, &SentMessage::is_quorum_ping)->sequence);
  const std::uint64_t before = cluster.counters().acks_received;
  for (forged.round = 0; forged.round < QuorumSequence::target_round; ++forged.round) {
    for (forged.voter = forged.round == 0 ? 20 : 0; forged.voter < voters_max; ++forged.voter)
      cluster.deliver(Ack{.sequence = forged.pack()});
  }
  EXPECT_EQ(cluster.counters().acks_received, before);
  EXPECT_FALSE(cluster.run_until_failed("p0", 2s));
}

// Suspects 200 members at host 30 at once, which is more than can be probed concurrently.
void suspect_two_hundred(ScriptedCluster& cluster) {
  for (int i = 0; i < 200; ++i) cluster.announce({.name = "guest" + std::to_string(i), .host = 30});
  for (int i = 0; i < 200; ++i) {
    for (const char* accuser : {"me", "p1", "p2"})
      cluster.deliver(suspect("guest" + std::to_string(i), 1, accuser));
  }
}

TEST(QuorumProbe, MassFailureSkipsRemainingQuorumProbes) {
  ScriptedCluster cluster({.peers = 30});
  cluster.silence(30);
  suspect_two_hundred(cluster);
  cluster.run(15s);
  EXPECT_EQ(cluster.failed.size(), 200U);
  EXPECT_LT(cluster.counters().quorum_probes, 150U);
}

TEST(QuorumProbe, MassFalseSuspicionCausesNoFailures) {
  ScriptedCluster cluster({.peers = 30});
  suspect_two_hundred(cluster);
  cluster.run(30s);
  EXPECT_TRUE(cluster.failed.empty());
  EXPECT_GE(cluster.counters().quorum_probes_alive, 200u);
}

}  // namespace
}  // namespace starling::test
