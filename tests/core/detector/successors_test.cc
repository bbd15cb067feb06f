// Tests the assignment of observers (core/detector/successors.h).
#include "core/detector/successors.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <numeric>
#include <set>

#include "tests/support/scripted_cluster.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

// Returns the observers of each member, by name. The first `starlings` members are starling nodes.
std::map<std::string, std::set<std::string>> observers(int members, int starlings,
                                                       std::uint32_t shards = 1) {
  std::map<std::string, std::set<std::string>> found;
  for (int i = 0; i < starlings; ++i) {
    ScriptedSetup setup{.peers = 0, .shards = shards, .warm_up = 0s};
    setup.options.name = ScriptedCluster::name(i);
    setup.options.swim.detect_others = {.within = 1s};
    ScriptedCluster cluster(setup);
    for (int other = 0; other < members; ++other) {
      if (other == i) continue;
      cluster.announce({.name = cluster.name(other),
                        .host = other,
                        .abilities = other < starlings ? observer_abilities : std::uint8_t{0}});
    }
    // Shards see each other's starling peers from the second rebuild on.
    cluster.run(2100ms);
    cluster.sent.clear();
    cluster.run(500ms);
    for (const SentMessage& message : cluster.sent) {
      if (message.is_heartbeat()) found[message.node].insert(cluster.name(i));
    }
  }
  return found;
}

// Returns the peers in ring order, starting after the local member.
std::vector<int> ring_order(int peers) {
  std::vector<int> order(static_cast<std::size_t>(peers));
  std::iota(order.begin(), order.end(), 0);
  std::ranges::sort(order, {}, [](int peer) {
    return to_number(hash_name(ScriptedCluster::name(peer))) - to_number(hash_name("me"));
  });
  return order;
}

TEST(Successors, EachMemberHasThreeObservers) {
  for (const auto& [members, starlings] : {std::pair(12, 12), {60, 9}, {40, 4}, {130, 7}}) {
    const auto found = observers(members, starlings);
    EXPECT_EQ(found.size(), static_cast<std::size_t>(members));
    for (const auto& [name, by] : found) EXPECT_EQ(by.size(), 3U) << name << " of " << members;
  }
}

TEST(Successors, EachMemberHasThreeObserversWithShards) {
  const auto found = observers(12, 12, 2);
  EXPECT_EQ(found.size(), 12U);
  for (const auto& [name, by] : found) EXPECT_EQ(by.size(), 3U) << name;
}

TEST(Successors, AllStarlingNodesObserveWhenFewerThanThree) {
  for (const auto& [name, by] : observers(10, 2))
    EXPECT_EQ(by.size(), name == "p0" || name == "p1" ? 1U : 2U) << name;
}

// Adjacent starling peers on the ring vanish together, so all but three lose their observers.
TEST(Successors, NodeTakesOverFromLostObservers) {
  const std::vector<int> order = ring_order(40);
  for (const std::uint32_t shards : {1u, 2u, 8u}) {
    ScriptedCluster cluster(
        {.peers = 40, .detect = "1s", .abilities = observer_abilities, .shards = shards});
    EXPECT_FALSE(cluster.explain(cluster.name(order[3])).observed);
    for (const int peer : std::span(order).first(9)) cluster.silence(peer);
    cluster.run(2500ms);
    EXPECT_EQ(cluster.failed.size(), 9u) << shards;
    cluster.failed.clear();
    cluster.silence(order[9]);
    EXPECT_TRUE(cluster.run_until_failed(cluster.name(order[9]), 1s)) << shards;
  }
}

TEST(Successors, KilledMajorityIsDetectedBeyondTheFirstThreeSuccessors) {
  const std::vector<int> order = ring_order(12);
  ScriptedCluster cluster({.peers = 12, .detect = "1s", .abilities = observer_abilities});
  for (const int peer : std::span(order).first(9)) cluster.kill(peer);
  cluster.run(2500ms);
  EXPECT_EQ(cluster.failed.size(), 9u);
  EXPECT_EQ(cluster.counters().deaths_unconfirmed, 0u);
}

TEST(Successors, SuspectThatStillAcksRemainsAnObserver) {
  const std::vector<int> order = ring_order(20);
  ScriptedCluster cluster({.detect = "1s", .abilities = observer_abilities});
  cluster.deliver(suspect(cluster.name(order[0]), 1, "p1"));
  cluster.run(2s);
  EXPECT_FALSE(cluster.explain(cluster.name(order[3])).observed);
}

// Host 99 is a gateway whose members would fill the heartbeat table many times. The peers p0 and
// p1 are starling nodes and p2 is a Serf node. They join when the table is full.
ScriptedCluster crowded_cluster(std::uint32_t shards, ScriptedMember hosted) {
  ScriptedSetup setup{.peers = 0, .shards = shards, .warm_up = 0s};
  setup.options.capacity.members_max = 12'000;
  setup.options.capacity.heartbeat_targets_max = 64;
  ScriptedCluster cluster(setup);
  hosted.host = 99;
  for (int i = 0; i < 10'000; ++i) {
    hosted.name = "guest-" + std::to_string(i);
    cluster.announce(hosted);
  }
  cluster.run(2s);
  cluster.announce({"p0", 0, "1s", observer_abilities});
  cluster.announce({"p1", 1, "1s", observer_abilities});
  cluster.announce({"p2", 2, "1s"});
  cluster.run(3s);
  return cluster;
}

TEST(Successors, NodesAreObservedDespiteLargeGateway) {
  // Hosted members of another extension version have no abilities.
  for (const ScriptedMember& hosted : {ScriptedMember{.abilities = ability_extensions},
                                       {.detect = "1s", .abilities = ability_extensions},
                                       {.abilities = 0}}) {
    for (const std::uint32_t shards : {1u, 2u}) {
      ScriptedCluster cluster = crowded_cluster(shards, hosted);
      EXPECT_TRUE(cluster.explain("p1").observed) << shards;
      cluster.kill(0);
      EXPECT_TRUE(cluster.run_until_failed("p0", 100ms)) << shards;
      cluster.silence(2);
      EXPECT_TRUE(cluster.run_until_failed("p2", 1s)) << shards;
      EXPECT_EQ(cluster.counters().heartbeat_targets_refused > 0, !hosted.detect.empty());
    }
  }
}

TEST(Successors, MemberOfLargeGatewayIsObservedOnceItHasDetectionTime) {
  ScriptedCluster cluster = crowded_cluster(1, {.abilities = ability_extensions});
  for (const std::uint32_t incarnation : {2u, 3u}) {
    cluster.announce({"guest-9999", 99, "1s", ability_extensions, incarnation});
    cluster.run(1100ms);
    EXPECT_TRUE(cluster.explain("guest-9999").observed);
    cluster.deliver(dead("guest-9999", incarnation, "guest-9999"));
    cluster.run(3s);
  }
}

TEST(Successors, SerfNodeReceivesDeathsDespiteLargeGateway) {
  ScriptedCluster cluster = crowded_cluster(1, {.detect = "1s", .abilities = ability_extensions});
  cluster.announce({"p3", 3});
  cluster.run(2s);
  cluster.deliver(dead("p0", 1, "p1"));
  cluster.run(100ms);
  EXPECT_GT(std::ranges::count(cluster.deaths_spread(0), 3, &SentMessage::host), 0);
}

TEST(Successors, AbilitiesAfterAnUpgradeEndTheListDespiteLargeGateway) {
  for (const std::uint32_t shards : {1u, 2u}) {
    ScriptedCluster cluster = crowded_cluster(shards, {.abilities = ability_extensions});
    for (const std::uint8_t abilities : {std::uint8_t{0}, observer_abilities}) {
      for (int peer = 2; peer < 8; ++peer)
        cluster.announce({cluster.name(peer), peer, "1s", abilities, 2u + abilities});
      cluster.run(3s);
    }
    int position = 0;
    for (const int peer : ring_order(8))
      EXPECT_EQ(cluster.explain(cluster.name(peer)).observed, position++ < 3) << peer;
  }
}

TEST(Successors, NodeGetsLivenessConnectionBeforeHostedMembers) {
  ScriptedCluster cluster({.peers = 80, .detect = "1s", .abilities = ability_extensions});
  cluster.announce({"gateway", 79, "1s", observer_abilities});
  cluster.run(4s);
  EXPECT_TRUE(cluster.liveness_hosts().contains(79));
}

TEST(Successors, OnlyFirstHostedMemberAdvertisesHeartbeats) {
  EngineOptions options = LoneNode::options_named("me");
  options.hosted.push_back({.name = "guest", .advertise = options.advertise, .meta = {}});
  LoneNode node(options);
  node.receive_message(Peer{.name = "other"}.alive(1));
  node.advance(1s);
  std::map<std::string, std::uint8_t> abilities;
  for (const ByteVector& message : node.take_messages(MessageType::alive)) {
    Scratch scratch;
    const auto alive = decode_alive(body_of(message), scratch);
    abilities[std::string(alive->node)] = alive->abilities;
  }
  EXPECT_EQ(abilities["me"],
            ability_extensions | ability_heartbeats | ability_logs | ability_log_relay);
  EXPECT_EQ(abilities["guest"], ability_extensions | ability_logs);
}

}  // namespace
}  // namespace starling::test
