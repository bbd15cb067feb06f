// Tests outbound liveness connections (core/detector/liveness_dial.h).
#include "core/detector/liveness_dial.h"

#include <gtest/gtest.h>

#include <cerrno>
#include <set>
#include <utility>

#include "tests/support/scripted_cluster.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

// Starling peers with a detection time, all of which this node observes.
ScriptedSetup connected_peers(int peers, std::uint32_t shards = 1) {
  return {.peers = peers, .detect = "1s", .abilities = ability_extensions, .shards = shards};
}

// Runs in long steps, for tests that wait for minutes.
void run_coarsely(ScriptedCluster& cluster, Duration duration) {
  const Duration step = std::exchange(cluster.step, 20ms);
  cluster.run(duration);
  cluster.step = step;
}

TEST(LivenessConnections, OpenedOnlyToStarlingPeersWithDetectionTime) {
  ScriptedCluster cluster(connected_peers(1));
  cluster.announce(
      {.name = "b", .host = 1, .detect = "1s,dry-run", .abilities = ability_extensions});
  cluster.announce({.name = "c", .host = 2, .abilities = ability_extensions});
  cluster.announce({.name = "d", .host = 3, .detect = "1s"});
  cluster.run(20s);
  EXPECT_EQ(cluster.liveness_hosts(), std::multiset<int>{0});
  ASSERT_EQ(cluster.stream_writes.size(), 1u);
  EXPECT_EQ(
      read_message<LivenessHello>(body_of(cluster.stream_writes[0])),
      (LivenessHello{.target = to_number(hash_name("p0")), .from = to_number(hash_name("me"))}));
  EXPECT_EQ(cluster.dials[0].size(), 1u) << "the connection stays open";
}

TEST(LivenessConnections, OpenedToGatewayWhoseHostedMembersComeFirst) {
  ScriptedCluster cluster(connected_peers(2));
  for (int i = 0; i < 30; ++i)
    cluster.announce(
        {.name = "guest" + std::to_string(i), .host = 9, .abilities = ability_extensions});
  cluster.run(2s);
  cluster.announce({.name = "gateway", .host = 9, .detect = "1s", .abilities = ability_extensions});
  cluster.run(3s);
  EXPECT_EQ(cluster.liveness_hosts(), (std::multiset<int>{0, 1, 9}));
  cluster.kill(9);
  cluster.run(20ms);
  EXPECT_EQ(cluster.failed.size(), 31u);
}

TEST(LivenessConnections, OpenedPromptlyToNewMemberDespiteLargeGateway) {
  constexpr std::uint32_t crowd = 50'000;
  ScriptedSetup setup{.peers = 0, .warm_up = 0s};
  setup.options.capacity.members_max = crowd + 64;
  ScriptedCluster cluster(setup);
  const auto announce = [&](const std::string& name, int host, const char* detect,
                            std::uint32_t incarnation) {
    cluster.announce({name, host, detect, ability_extensions, incarnation});
  };
  for (std::uint32_t i = 0; i < crowd; ++i) announce("guest-" + std::to_string(i), 2, "", 1);
  announce("old", 3, "", 1);
  cluster.run(3s);
  for (int host = 3; host < 8; ++host) {
    const std::string name = host == 3 ? "old" : "new-" + std::to_string(host);
    announce(name, host, "1s", 2);
    cluster.run(2500ms);
    cluster.kill(host);
    cluster.run(500ms);
    EXPECT_EQ(cluster.traces(TraceKind::process_ended, name).size(), 1u) << name;
  }
  EXPECT_EQ(cluster.failed.size(), 5u);
  // A member that leaves and rejoins is also observed promptly.
  announce("restless", 9, "1s", 1);
  cluster.run(5s);
  for (std::uint32_t incarnation = 1; incarnation < 5; ++incarnation) {
    cluster.deliver(dead("restless", incarnation, "restless"));
    cluster.run(1s);
    announce("restless", 9, "1s", incarnation + 1);
    cluster.sent.clear();
    cluster.run(2s);
    EXPECT_GE(cluster.heartbeats_to("restless"), 3u) << incarnation;
  }
}

TEST(LivenessConnections, ProcessExitIsDetectedWithinMilliseconds) {
  for (const std::uint32_t shards : {1u, 2u, 8u}) {
    ScriptedCluster cluster(connected_peers(8, shards));
    ASSERT_EQ(cluster.liveness_hosts().size(), 8u);
    for (int peer = 0; peer < 8; ++peer) {
      const Instant death = cluster.now();
      cluster.kill(peer);
      ASSERT_TRUE(cluster.run_until_failed(cluster.name(peer), 10ms)) << peer << " " << shards;
      EXPECT_GE(cluster.now() - death, 3ms) << "the member gets time to ack";
      EXPECT_EQ(cluster.traces(TraceKind::process_ended, cluster.name(peer)).size(), 1u);
      cluster.run(200ms);
    }
    EXPECT_EQ(cluster.counters().quorum_probes, 8u);
    // A member restarts and gets a new connection.
    cluster.restore(0);
    cluster.refute(0, 2);
    cluster.run(3s);
    EXPECT_EQ(cluster.liveness_hosts(), std::multiset<int>{0});
  }
}

TEST(LivenessConnections, FinAndRefusalNeedOneVoter) {
  for (const bool one_voter : {true, false}) {
    ScriptedCluster cluster(connected_peers(20));
    cluster.silence(1, one_voter ? 19 : 20);
    cluster.kill(0);
    EXPECT_TRUE(cluster.run_until_failed("p0", one_voter ? 20ms : 300ms));
    EXPECT_EQ(cluster.deaths_spread(0).empty(), !one_voter);
    EXPECT_EQ(cluster.counters().deaths_unconfirmed, one_voter ? 0u : 1u);
  }
}

TEST(LivenessConnections, ResetAndRefusalNeedMajority) {
  for (const int voters : {8, 7}) {
    ScriptedCluster cluster(connected_peers(16));
    cluster.silence(1, 16 - voters);
    cluster.reject(0);
    EXPECT_EQ(cluster.run_until_failed("p0", voters == 8 ? 750ms : 2000ms), voters == 8);
  }
}

TEST(LivenessConnections, RefusingMemberThatVotersReachDoesNotFail) {
  for (const int error_number : {0, ECONNRESET}) {
    ScriptedCluster cluster(connected_peers(20));
    cluster.host(0) = {.direct = false, .tcp = ScriptedHost::Tcp::refuse};
    cluster.end_connections(0, error_number);
    EXPECT_FALSE(cluster.run_until_failed("p0", 3s)) << error_number;
  }
}

// A REJECT rule separates p0 from the node and from the nearby voters, which are a majority. The
// voters that still reach p0 are 20 ms away, well within one step of the detection time.
TEST(LivenessConnections, RejectedMemberThatOnlyDistantVotersReachDoesNotFail) {
  ScriptedCluster cluster(connected_peers(20));
  for (int voter = 14; voter < 20; ++voter) cluster.host(voter).round_trip = 20ms;
  cluster.run(2s);
  cluster.relays = [](int voter, int) { return voter >= 14; };
  cluster.host(0) = {.direct = false, .tcp = ScriptedHost::Tcp::refuse};
  cluster.end_connections(0, ECONNRESET);
  EXPECT_FALSE(cluster.run_until_failed("p0", 3s));
}

// All peers are observers, so the node observes only three. The others refuse TCP and are 400 ms
// away when those three exit.
TEST(LivenessConnections, RefusalAfterMassExitDoesNotFailSlowMember) {
  ScriptedCluster cluster({.peers = 12, .detect = "1s", .abilities = observer_abilities});
  const std::multiset<int> observed = cluster.liveness_hosts();
  ASSERT_EQ(observed.size(), 3u);
  for (int peer = 0; peer < 12; ++peer) {
    if (observed.contains(peer)) continue;
    cluster.host(peer) = {.tcp = ScriptedHost::Tcp::refuse, .round_trip = peer % 2 ? 400ms : 0ms};
  }
  for (const int peer : observed) cluster.kill(peer);
  cluster.run(3s);
  EXPECT_EQ(cluster.failed.size(), 3u);
  const std::uint64_t probes = cluster.counters().quorum_probes;
  cluster.run(10s);
  EXPECT_EQ(cluster.counters().quorum_probes, probes) << "a refusal is inferred only once";
}

TEST(LivenessConnections, GatewayGetsOneConnectionFromAllShards) {
  ScriptedCluster cluster(connected_peers(1, 8));
  for (int i = 0; i < 40; ++i) {
    cluster.announce(
        {.name = "hosted" + std::to_string(i), .detect = "1s", .abilities = ability_extensions});
  }
  cluster.run(4s);
  EXPECT_EQ(cluster.liveness_hosts(), std::multiset<int>{0});
}

TEST(LivenessConnections, RefusingMemberThatAcksIsRedialedAfterTenMinutes) {
  ScriptedCluster cluster(connected_peers(1));
  cluster.host(0).tcp = ScriptedHost::Tcp::refuse;
  cluster.end_connections(0);
  cluster.run(5s);
  EXPECT_TRUE(cluster.failed.empty());
  const std::size_t dials = cluster.dials[0].size();
  EXPECT_LE(dials, 3u);
  run_coarsely(cluster, 9min);
  EXPECT_EQ(cluster.dials[0].size(), dials);
  cluster.restore(0);
  run_coarsely(cluster, 70s);
  EXPECT_EQ(cluster.liveness_hosts().size(), 1u);
}

TEST(LivenessConnections, RefusalIsIgnoredIfNeverAccepted) {
  ScriptedSetup setup = connected_peers(1);
  setup.warm_up = 0s;
  ScriptedCluster cluster(setup);
  cluster.host(0).tcp = ScriptedHost::Tcp::refuse;
  ASSERT_TRUE(cluster.run_until([&] { return !cluster.dials[0].empty(); }, 3s));
  cluster.run(250ms);
  cluster.host(0).running = false;
  EXPECT_FALSE(cluster.run_until_failed("p0", 400ms));
  EXPECT_TRUE(cluster.run_until_failed("p0", 2s)) << "missed heartbeats detect the failure";
  EXPECT_TRUE(cluster.traces(TraceKind::process_ended, "p0").empty());
}

TEST(LivenessConnections, ReconnectsAfterQuickRestart) {
  ScriptedCluster cluster(connected_peers(1));
  cluster.end_connections(0);
  cluster.run(10s);
  EXPECT_TRUE(cluster.failed.empty());
  EXPECT_EQ(cluster.liveness_hosts().size(), 1u);
  // A slightly slower restart: the connection is refused, but pings are acked.
  cluster.host(0).tcp = ScriptedHost::Tcp::refuse;
  cluster.end_connections(0);
  cluster.run(2ms);
  cluster.restore(0);
  cluster.run(2s);
  EXPECT_TRUE(cluster.failed.empty());
  EXPECT_EQ(cluster.liveness_hosts().size(), 1u);
}

TEST(LivenessConnections, ImmediateClosesCauseLimitedRetries) {
  ScriptedSetup setup = connected_peers(1);
  setup.warm_up = 0s;
  ScriptedCluster cluster(setup);
  cluster.host(0).tcp = ScriptedHost::Tcp::accept_and_close;
  cluster.run(4s);
  run_coarsely(cluster, 9min);
  const std::vector<Instant>& dials = cluster.dials[0];
  ASSERT_EQ(dials.size(), 5u);
  EXPECT_LE(dials[4] - dials[0], 30ms);
  EXPECT_GE(dials[4] - dials[0], 21ms);
  EXPECT_TRUE(cluster.failed.empty());
}

TEST(LivenessConnections, ProcessExitFailsAllMembersAtAddress) {
  ScriptedCluster cluster(connected_peers(2));
  cluster.announce({.name = "b", .host = 0, .detect = "1s", .abilities = ability_extensions});
  cluster.announce({.name = "c", .host = 0, .abilities = ability_extensions});
  cluster.run(3s);
  EXPECT_EQ(cluster.liveness_hosts(), (std::multiset<int>{0, 1})) << "one connection per address";
  cluster.kill(0);
  cluster.run(20ms);
  for (const std::string name : {"p0", "b", "c"})
    EXPECT_TRUE(cluster.failed.contains(name)) << name;
  EXPECT_FALSE(cluster.failed.contains("p1"));
  EXPECT_EQ(cluster.counters().process_exits_detected, 1u);
  EXPECT_EQ(cluster.counters().quorum_probes, 1u);
}

TEST(LivenessConnections, ExitAfterLeaveIsNotAFailure) {
  ScriptedCluster cluster(connected_peers(1));
  cluster.deliver(dead("p0", 1, "p0"));
  cluster.kill(0);
  cluster.run(2s);
  EXPECT_EQ(cluster.counters().process_exits_detected, 0u);
  EXPECT_TRUE(cluster.liveness_hosts().empty());
  EXPECT_EQ(cluster.dials[0].size(), 2u) << "no further connection attempts";
}

TEST(LivenessConnections, StalledObserverRestartsPings) {
  ScriptedCluster cluster(connected_peers(1));
  cluster.kill(0);
  cluster.run(1ms);  // the connection is refused and the first ping is sent
  cluster.lone().receive_burst(datagram_of(Nack{}), 1, 3s);
  cluster.host(0).running = true;
  EXPECT_FALSE(cluster.run_until_failed("p0", 1s));
}

}  // namespace
}  // namespace starling::test
