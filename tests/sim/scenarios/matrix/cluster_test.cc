#include "sim/scenarios/matrix/cluster.h"

#include <gtest/gtest.h>

#include <cmath>

namespace starling::sim::matrix {
namespace {

// Cuts rank 0 off twice, each time until all other nodes show it as failed.
Measures isolate_twice(std::function<bool(Rank, Rank)> has_path) {
  Cluster cluster({}, {.mode = Mode::swim, .size = 5}, 0);
  EXPECT_TRUE(cluster.warm_up());
  cluster.set_paths(std::move(has_path));
  for (int i = 0; i < 2; ++i) {
    cluster.filter([](Rank from, Rank to, LinkProtocol) {
      return from == 0 || to == 0 ? LinkAction::drop : LinkAction::pass;
    });
    cluster.await_failure({0, 1}, std::chrono::seconds(60));
    cluster.heal();
    cluster.run(std::chrono::seconds(120));
  }
  return cluster.measures();
}

TEST(MatrixCluster, EpisodeCountsOnceAndOnlyAtNodesWithPath) {
  EXPECT_EQ(isolate_twice([](Rank, Rank member) { return member == 0; }).false_failures, 2U);
  EXPECT_EQ(isolate_twice([](Rank, Rank) { return false; }).false_failures, 0U);
}

TEST(MatrixCluster, StoppedGatewayIsNoFalseFailure) {
  Cluster cluster({}, {.mode = Mode::detect, .size = 5}, 4);
  ASSERT_TRUE(cluster.warm_up());
  cluster.power_off({0, 1});
  const Measures measures = cluster.measures();
  EXPECT_EQ(measures.false_failures, 0U);
  EXPECT_EQ(measures.victims, 1U);
  EXPECT_GT(measures.known_s, 0.1);
  EXPECT_LT(measures.known_s, 2.5);
  EXPECT_GT(measures.probe_peak, 0U);
}

TEST(MatrixCluster, FailureThatIsNeverReportedTakesInfiniteTime) {
  Cluster cluster({}, {.size = 3}, 0);
  ASSERT_TRUE(cluster.warm_up());
  cluster.await_failure({0, 1}, std::chrono::seconds(5));
  EXPECT_TRUE(std::isinf(cluster.measures().known_s.value()));
}

}  // namespace
}  // namespace starling::sim::matrix
