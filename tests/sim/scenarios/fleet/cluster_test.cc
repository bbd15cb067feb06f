#include "sim/scenarios/fleet/cluster.h"

#include <gtest/gtest.h>

namespace starling::sim {
namespace {

TEST(FleetCluster, CheckerSeesAFailureThatNoScenarioAnnounced) {
  using namespace std::chrono_literals;
  FleetCluster cluster({.cells = 2, .cell_size = 10}, 1);
  ASSERT_TRUE(cluster.form());
  EXPECT_EQ(cluster.running_agents(), 20u);
  EXPECT_GE(cluster.running_engines(), 26u);
  EXPECT_EQ(cluster.checker().violations(), 0u);
  cluster.power_off(3);
  cluster.checker().set_down(3, false);
  // Nine peers report the failure, and so do the other cell's directory and subscriber.
  EXPECT_TRUE(cluster.await(30s, 100ms, [&] { return cluster.checker().false_failures() >= 11; }));
}

TEST(FleetCluster, PartitionedFleetIsNotConverged) {
  using namespace std::chrono_literals;
  FleetCluster cluster({.cells = 3, .cell_size = 10}, 1);
  ASSERT_TRUE(cluster.form());
  cluster.isolate(1);
  EXPECT_TRUE(cluster.await(60s, 1s, [&] { return cluster.unreachable_cells(0) == 1; }));
  EXPECT_FALSE(cluster.converged());
}

}  // namespace
}  // namespace starling::sim
