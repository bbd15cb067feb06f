// Tests the check of partial verdicts (core/detector/verdicts.h).
#include "core/detector/verdicts.h"

#include <gtest/gtest.h>

#include "tests/support/scripted_cluster.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

Dead partial_verdict(std::string_view member, std::uint32_t incarnation = 1) {
  return {.incarnation = Incarnation{incarnation}, .node = member, .from = "p1", .partial = true};
}

TEST(Verdicts, MemberThatAcksSurvivesEveryCopyOfAPartialVerdict) {
  for (const std::uint32_t shards : {1u, 8u}) {
    ScriptedCluster cluster({.shards = shards});
    for (int copies = 0; copies < 20; ++copies) {
      cluster.deliver(partial_verdict("p0"));
      cluster.deliver(partial_verdict("p2", 2));  // the node has missed a refutation
      cluster.run(200ms);
    }
    EXPECT_TRUE(cluster.failed.empty()) << shards;
  }
}

TEST(Verdicts, PartialVerdictIsForwardedAtOnceAndFailsASilentMemberAfterTheHold) {
  for (const std::uint32_t shards : {1u, 8u}) {
    ScriptedCluster cluster({.first_detect = "1s", .shards = shards});
    cluster.silence(0);
    cluster.deliver(partial_verdict("p0"));
    cluster.run(5ms);
    EXPECT_FALSE(cluster.deaths_spread(0).empty()) << shards;
    EXPECT_FALSE(cluster.run_until_failed("p0", 20ms)) << shards;
    EXPECT_TRUE(cluster.run_until_failed("p0", 15ms)) << shards;
  }
}

TEST(Verdicts, RefutationCancelsAHeldVerdictAndAFullVerdictOvertakesIt) {
  ScriptedCluster cluster({});
  cluster.silence(2, 4);
  for (const char* member : {"p2", "p3"}) cluster.deliver(partial_verdict(member));
  cluster.refute(2, 2);
  cluster.deliver(dead("p3", 1, "p1"));
  EXPECT_TRUE(cluster.run_until_failed("p3", 2ms));
  EXPECT_FALSE(cluster.run_until_failed("p2", 1s));
}

TEST(Verdicts, MemberSurvivesTheLossOfOnePing) {
  ScriptedCluster cluster({});
  cluster.silence(0);
  cluster.deliver(partial_verdict("p0"));
  cluster.run(10ms);
  cluster.restore(0);
  EXPECT_FALSE(cluster.run_until_failed("p0", 1s));
}

TEST(Verdicts, ManyIncarnationsOfOneMemberDoNotFillTheTable) {
  ScriptedCluster cluster({});
  for (std::uint32_t i = 1; i < 2 * HeldVerdicts::entries_max; ++i)
    cluster.deliver(partial_verdict("p0", i));
  EXPECT_EQ(cluster.counters().verdicts_unchecked, 0u);
}

TEST(Verdicts, VerdictsBeyondTheLimitAreAppliedAndCounted) {
  constexpr int end = HeldVerdicts::entries_max + 5;
  ScriptedCluster cluster({.peers = end});
  for (int peer = 2; peer < end; ++peer) cluster.deliver(partial_verdict(cluster.name(peer)));
  cluster.run(500ms);
  EXPECT_EQ(cluster.counters().verdicts_unchecked, 3u);
  EXPECT_EQ(cluster.failed.size(), 3u);
}

}  // namespace
}  // namespace starling::test
