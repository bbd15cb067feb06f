// Tests which addresses count as voters (core/detector/voters.h).
#include "core/detector/voters.h"

#include <gtest/gtest.h>

#include "tests/support/scripted_cluster.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

TEST(Voters, GatewayCountsAsOneVoter) {
  for (const std::uint32_t shards : {1u, 8u}) {
    for (const bool majority : {true, false}) {
      ScriptedCluster cluster({.peers = 8, .first_detect = "1s", .shards = shards, .warm_up = 0s});
      for (int i = 0; i < 500; ++i)
        cluster.announce({.name = "guest" + std::to_string(i), .host = 7});
      cluster.run(3s);
      cluster.silence(0, majority ? 4 : 5);
      EXPECT_EQ(cluster.run_until_failed("p0", 2s), majority) << shards;
      EXPECT_EQ(cluster.explain("p0").voters, 7u);
    }
  }
}

TEST(Voters, MembersThatLeftOrHaveConfirmedDeathsDoNotCount) {
  ScriptedCluster cluster({.first_detect = "1s"});
  cluster.silence(0, 15);
  for (int i = 1; i < 15; ++i)
    cluster.deliver(dead(cluster.name(i), 1, cluster.name(i % 2 == 0 ? i : 19)));
  EXPECT_TRUE(cluster.run_until_failed("p0", 750ms));
  EXPECT_EQ(cluster.explain("p0").voters, 5u);
}

TEST(Voters, SuspectsCount) {
  ScriptedCluster cluster({.first_detect = "1s"});
  cluster.silence(0, 15);
  for (int i = 1; i < 15; ++i) cluster.deliver(suspect(cluster.name(i), 1, "p19"));
  EXPECT_FALSE(cluster.run_until_failed("p0", 2s));
  EXPECT_EQ(cluster.explain("p0").voters, 19u);
}

TEST(Voters, TableOfSeveralScanBatchesIsCoveredInTime) {
  ScriptedSetup setup{.peers = 0, .warm_up = 0s};
  setup.options.capacity.members_max = setup.options.capacity.heartbeat_targets_max = 10'000;
  ScriptedCluster cluster(setup);
  for (int i = 0; i < 9'000; ++i)
    cluster.announce({.name = "guest" + std::to_string(i), .host = 9});
  for (int i = 0; i < 4; ++i)
    cluster.announce({.name = cluster.name(i), .host = i, .detect = "1s"});
  cluster.run(3s);
  cluster.silence(0);
  EXPECT_TRUE(cluster.run_until_failed("p0", 750ms));
  EXPECT_EQ(cluster.explain("p0").voters, 4u);
}

// Five of eight peers vanish, so the node marks them failed without a majority. Then p0 vanishes.
TEST(Voters, UnconfirmedDeathsCountForSixtySeconds) {
  for (const std::uint32_t shards : {1u, 2u}) {
    for (const Duration wait : {56s, 61s}) {
      ScriptedCluster cluster({.peers = 8, .first_detect = "1s", .shards = shards});
      cluster.silence(3, 8);
      cluster.step = 10ms;
      for (int i = 3; i < 8; ++i) {
        for (const char* accuser : {"me", "p1", "p2"})
          cluster.deliver(suspect(cluster.name(i), 1, accuser));
      }
      ASSERT_TRUE(cluster.run_until([&] { return cluster.failed.size() == 5; }, 10s));
      EXPECT_EQ(cluster.counters().deaths_unconfirmed, 5u);
      cluster.run(wait);
      cluster.step = 1ms;
      cluster.silence(0);
      const bool expired = wait > 60s;
      EXPECT_EQ(cluster.run_until_failed("p0", 2s), expired) << shards << " shards";
      EXPECT_EQ(cluster.explain("p0").voters, expired ? 2u : 7u) << shards << " shards";
    }
  }
}

}  // namespace
}  // namespace starling::test
