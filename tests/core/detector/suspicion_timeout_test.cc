// Tests suspicion timeouts (core/detector/suspicion_timeout.h; protocol/memberlist section 13).
#include "core/detector/suspicion_timeout.h"

#include <gtest/gtest.h>

#include <set>

#include "tests/support/scripted_cluster.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

// Starts a suspicion of p0 in which this node decides first. It expires after about five seconds.
void accuse_p0(ScriptedCluster& cluster) {
  for (const char* accuser : {"me", "p1", "p2"}) cluster.deliver(suspect("p0", 1, accuser));
}

std::set<std::string> quorum_results(const ScriptedCluster& cluster) {
  std::set<std::string> results;
  for (const RecordedEvent& trace : cluster.traces(TraceKind::quorum_result, "p0"))
    results.insert(trace.event.text());
  return results;
}

TEST(SwimSuspicion, TimeoutShortensWithEachIndependentAccuser) {
  // n = 6: min 4 s, max 24 s, k = 2 (the example in section 13). This node is not an accuser, which
  // adds 1 s of waiting for the accusers and 0.5 s for the quorum probe.
  for (const auto& [accusers, expected] : {std::pair(1, 25'500ms), {2, 12'881ms}, {3, 5'500ms}}) {
    // The offset keeps the SWIM probes apart from the ping that precedes the quorum probe.
    ScriptedSetup setup{.peers = 5, .warm_up = 3250ms};
    setup.options.swim.stream_pings = false;
    ScriptedCluster cluster(setup);
    // p0 acks only SWIM probes, so that this node does not become an accuser.
    cluster.silence(0);
    std::size_t next = 0;
    const auto ack_probes_until_failed = [&] {
      for (const RecordedEvent& probe : cluster.traces(TraceKind::probe, "p0")) {
        for (std::size_t i = next; probe.at == cluster.now() && i < cluster.sent.size(); ++i) {
          const SentMessage& ping = cluster.sent[i];
          if (ping.type != MessageType::ping || ping.brief || ping.host != 0) continue;
          cluster.deliver(Ack{.sequence = ping.sequence}, 0);
        }
      }
      next = cluster.sent.size();
      return cluster.failed.contains("p0");
    };
    const Instant began = cluster.now();
    for (int i = 1; i <= accusers; ++i) {
      cluster.deliver(suspect("p0", 1, cluster.name(i)));
      cluster.deliver(suspect("p0", 1, cluster.name(i)));  // the same accuser counts once
    }
    cluster.step = 10ms;
    ASSERT_TRUE(cluster.run_until(ack_probes_until_failed, 60s)) << accusers;
    EXPECT_LE(std::chrono::abs(cluster.now() - began - expected) / 1ms, 25) << accusers;
    EXPECT_EQ(cluster.counters().suspicions_unconfirmed, accusers < 3 ? 1u : 0u);
  }
}

TEST(SwimSuspicion, FirstAccuserDeclaresUnreachableSuspectDeadWhenSuspicionExpires) {
  for (const std::uint32_t shards : {1u, 2u, 8u}) {
    ScriptedCluster cluster({.shards = shards});
    cluster.silence(0);
    accuse_p0(cluster);
    const Instant ends = cluster.explain("p0").suspicion_ends;
    ASSERT_TRUE(cluster.run_until_failed("p0", 10s));
    EXPECT_LE(std::chrono::abs(cluster.now() - ends) / 1ms, 5) << shards;
    EXPECT_EQ(quorum_results(cluster), std::set<std::string>{"gone"});
    EXPECT_FALSE(cluster.deaths_spread(0).empty());
    EXPECT_EQ(cluster.counters().quorum_probes, 1U);
  }
}

TEST(SwimSuspicion, SuspectReachedByVoterOrOverTcpStaysAlive) {
  for (const bool tcp : {false, true}) {
    ScriptedCluster cluster({});
    cluster.cut_direct_path(0);
    if (tcp) cluster.host(0).tcp = ScriptedHost::Tcp::accept;
    cluster.relays = [tcp](int, int) { return !tcp; };
    accuse_p0(cluster);
    EXPECT_FALSE(cluster.run_until_failed("p0", 40s));
    EXPECT_EQ(quorum_results(cluster), std::set<std::string>{"alive"});
  }
}

TEST(SwimSuspicion, IsolatedNodeMarksFailedLocallyWithoutBroadcast) {
  ScriptedCluster cluster({});
  cluster.silence(0, 20);
  accuse_p0(cluster);
  EXPECT_TRUE(cluster.run_until_failed("p0", 7s));
  cluster.run(10s);
  EXPECT_EQ(quorum_results(cluster), std::set<std::string>{"inconclusive"});
  EXPECT_TRUE(cluster.sent_about(MessageType::dead, "p0").empty());
}

TEST(SwimSuspicion, NonAccuserWaitsForDeadMessageFromAccusers) {
  ScriptedCluster cluster({});
  for (const char* accuser : {"p1", "p2", "p3"}) cluster.deliver(suspect("p0", 1, accuser));
  cluster.run(cluster.explain("p0").suspicion_ends - cluster.now() + 900ms);
  cluster.deliver(dead("p0", 1, "p1"));
  cluster.run(5s);
  EXPECT_EQ(cluster.counters().quorum_probes, 0U);
  EXPECT_TRUE(cluster.failed.contains("p0"));
}

TEST(SwimSuspicion, RefutationCancelsRunningQuorumProbe) {
  for (const std::uint32_t shards : {1u, 8u}) {
    ScriptedCluster cluster({.shards = shards});
    cluster.silence(0);
    accuse_p0(cluster);
    ASSERT_TRUE(cluster.run_until_quorum_probe(10s));
    cluster.refute(0, 2);
    EXPECT_FALSE(cluster.run_until_quorum_probe(2s));
    EXPECT_TRUE(cluster.failed.empty());
  }
}

TEST(SwimSuspicion, LateAckOfFailedProbeRestartsSuspicionOnce) {
  ScriptedCluster cluster({.peers = 1});
  cluster.silence(0);
  cluster.run(3s);
  ASSERT_TRUE(cluster.explain("p0").suspicion);
  const Ack late{.sequence = cluster.sent_about(MessageType::ping, "p0").front().sequence};
  const Instant restarted = cluster.now();
  cluster.deliver(late, 0);
  EXPECT_EQ(cluster.explain("p0").suspicion_started, restarted);
  cluster.run(1s);
  cluster.deliver(late, 0);
  EXPECT_EQ(cluster.explain("p0").suspicion_started, restarted);
  EXPECT_TRUE(cluster.run_until_failed("p0", 4s));
}

TEST(SwimSuspicion, WithoutConfirmationExpiryDeclaresDeathWithoutProbe) {
  ScriptedSetup setup;
  setup.options.swim.confirm_suspicions = false;
  ScriptedCluster cluster(setup);
  accuse_p0(cluster);
  EXPECT_TRUE(cluster.run_until_failed("p0", 6s));
  EXPECT_EQ(cluster.counters().quorum_probes, 0u);
}

}  // namespace
}  // namespace starling::test
