// Tests host failure detection (core/detector/host_failure.h).
#include "core/detector/host_failure.h"

#include <gtest/gtest.h>

#include <set>

#include "tests/support/scripted_cluster.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

// p0 is a gateway with a detection time. Its hosted members have none.
ScriptedCluster gateway_cluster(int hosted_members, std::uint32_t shards = 1) {
  ScriptedSetup setup{.first_detect = "1s", .shards = shards, .warm_up = 0s};
  setup.options.capacity.members_max = 2'000;
  ScriptedCluster cluster(setup);
  for (int i = 0; i < hosted_members; ++i)
    cluster.announce({.name = "guest-" + std::to_string(i), .host = 0});
  cluster.run(hosted_members > 100 ? 10s : 3s);
  cluster.sent.clear();
  return cluster;
}

// Returns the members that the messages of one type to `host` were about.
std::set<std::string> subjects_sent_to(const ScriptedCluster& cluster, int host, MessageType type) {
  std::set<std::string> subjects;
  for (const SentMessage& message : cluster.sent) {
    if (message.host == host && message.type == type) subjects.insert(message.node);
  }
  return subjects;
}

TEST(HostFailures, HostedMembersFailWithGateway) {
  for (const std::uint32_t shards : {1u, 2u, 8u}) {
    ScriptedCluster cluster = gateway_cluster(30, shards);
    cluster.silence(0);
    cluster.run(1600ms);
    EXPECT_EQ(cluster.failed.size(), 31U) << shards;
    EXPECT_EQ(cluster.counters().host_failure_members, 30U) << shards;
  }
}

ScriptedCluster cluster_after_reported_death(std::uint32_t shards) {
  ScriptedCluster cluster = gateway_cluster(30, shards);
  cluster.announce({.name = "p0",
                    .host = 0,
                    .detect = "1s",
                    .abilities = ability_extensions | ability_heartbeats,
                    .incarnation = 2});
  cluster.run(10ms);
  cluster.deliver(Dead{.incarnation = Incarnation{2}, .node = "p0", .from = "p1"});
  return cluster;
}

TEST(HostFailures, HostedMembersFailIfOnlyTheDeathOfTheGatewayArrives) {
  for (const std::uint32_t shards : {1u, 2u}) {
    ScriptedCluster cluster = cluster_after_reported_death(shards);
    cluster.silence(0);
    cluster.run(1600ms);
    EXPECT_EQ(cluster.failed.size(), 31U) << shards;
  }
}

TEST(HostFailures, FalseReportOfTheGatewayFailsNoHostedMember) {
  ScriptedCluster cluster = cluster_after_reported_death(1);
  cluster.run(5s);
  EXPECT_EQ(cluster.counters().host_failure_members, 0U);
}

// The target of the quorum probe is declared dead by its own heartbeats in the meantime.
TEST(HostFailures, FailedWitnessIsReplaced) {
  ScriptedCluster cluster = gateway_cluster(30);
  cluster.announce({.name = "timed", .host = 0, .detect = "1100ms"});
  cluster.run(3s);
  cluster.silence(0);
  cluster.run(2500ms);
  EXPECT_EQ(cluster.failed.size(), 32U);
}

TEST(HostFailures, HostedMembersSurviveWhileAddressResponds) {
  ScriptedCluster cluster = gateway_cluster(30);
  cluster.acks = [](int, std::string_view member) { return member != "p0"; };
  cluster.run(2s);
  EXPECT_TRUE(cluster.failed.contains("p0"));
  EXPECT_EQ(cluster.failed.size(), 1u);
}

TEST(HostFailures, ShortDetectionTimeDoesNotApplyToOthersAtSameAddress) {
  ScriptedCluster cluster({.first_detect = "50ms"});
  cluster.announce({.name = "neighbour", .host = 0});
  cluster.announce({.name = "patient", .host = 0, .detect = "1m"});
  cluster.announce({.name = "trial", .host = 0, .detect = "1s,dry-run"});
  cluster.run(2s);
  cluster.silence(0);
  cluster.run(950ms);
  EXPECT_TRUE(cluster.failed.contains("p0"));
  EXPECT_EQ(cluster.failed.size(), 1u);
  cluster.run(2s);
  EXPECT_TRUE(cluster.failed.contains("neighbour"));
  EXPECT_EQ(cluster.failed.size(), 2u);
}

TEST(HostFailures, SuccessorsAreNotifiedOfThousandDeaths) {
  ScriptedCluster cluster = gateway_cluster(1'000);
  cluster.silence(0);
  cluster.run(4s);
  EXPECT_EQ(cluster.failed.size(), 1'001U);
  EXPECT_EQ(subjects_sent_to(cluster, 1, MessageType::dead).size(), 1'001U);
}

TEST(HostFailures, InconclusiveQuorumProbeIsRetried) {
  ScriptedCluster cluster = gateway_cluster(30);
  cluster.silence(0);
  ASSERT_TRUE(cluster.run_until_failed("p0", 1s));
  cluster.silence(1, 20);
  cluster.run(600ms);
  EXPECT_EQ(cluster.failed.size(), 1U);
  for (int voter = 1; voter < 20; ++voter) cluster.restore(voter);
  cluster.run(1500ms);
  EXPECT_EQ(cluster.failed.size(), 31U);
}

TEST(HostFailures, StopsDeclaringDeathsWhenGatewayReturns) {
  ScriptedCluster cluster = gateway_cluster(1'000);
  cluster.silence(0);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.failed.size() >= 100; }, 3s));
  cluster.restore(0);
  cluster.refute(0, 2);
  cluster.run(1s);
  EXPECT_LT(cluster.failed.size(), 500U);
}

TEST(HostFailures, RecoveredStarlingPeerTriggersPushPull) {
  ScriptedCluster cluster({.first_detect = "1s"});
  cluster.silence(0);
  cluster.run(2s);
  cluster.restore(0);
  cluster.dials.clear();
  cluster.announce(
      {.name = "p0", .host = 0, .detect = "1s", .abilities = ability_extensions, .incarnation = 2});
  cluster.run(2ms);
  EXPECT_EQ(cluster.dials[0].size(), 1u);
}

TEST(Urgent, LoneSuccessorReceivesEveryUpdateAmongGateways) {
  ScriptedCluster cluster = gateway_cluster(1'000, 2);
  for (int peer = 2; peer < 6; ++peer) {
    cluster.announce({.name = cluster.name(peer), .host = peer, .detect = "1m", .incarnation = 2});
    cluster.run(5ms);
    EXPECT_TRUE(subjects_sent_to(cluster, 1, MessageType::alive).contains(cluster.name(peer)));
  }
}

TEST(Urgent, UpdatesSentToLoneSuccessorsAlsoReachGateway) {
  ScriptedCluster cluster = gateway_cluster(1'000);
  for (int peer = 1; peer < 20; ++peer) cluster.refute(peer, 2);
  cluster.run(1s);
  const std::set<std::string> updates = subjects_sent_to(cluster, 0, MessageType::alive);
  for (int peer = 1; peer < 20; ++peer) EXPECT_TRUE(updates.contains(cluster.name(peer))) << peer;
}

TEST(HostFailures, ExemptMemberAtFailedAddressIsLeftToSwim) {
  ScriptedSetup setup{.warm_up = 0s};
  setup.options.swim.detect_others = {.within = 1s};
  setup.options.swim.detect_exempt = {"role=consul", "detect=500ms"};
  ScriptedCluster cluster(setup);
  cluster.announce({.name = "exempt", .host = 0, .detect = "500ms"});
  cluster.announce({.name = "other", .host = 0, .detect = "600ms"});
  cluster.run(3s);
  cluster.silence(0);
  cluster.run(3s);
  EXPECT_TRUE(cluster.failed.contains("p0"));
  EXPECT_TRUE(cluster.failed.contains("other"));
  EXPECT_FALSE(cluster.failed.contains("exempt"));
  EXPECT_TRUE(cluster.run_until_failed("exempt", 120s));
}

}  // namespace
}  // namespace starling::test
