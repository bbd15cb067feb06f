#include "sim/workloads/order_workload.h"

#include <gtest/gtest.h>

#include "sim/scenarios/campaign.h"

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

TEST(OrderWorkload, SeedsPassAndAreReproducible) {
  Report total;
  for (std::uint64_t seed = 1; seed <= 6; ++seed) {
    const RunResult result = run_seed(seed, {.nodes = 5, .order = true});
    EXPECT_TRUE(result.ok()) << seed << ": " << result.kept.front().text;
    EXPECT_EQ(result.hash, run_seed(seed, {.nodes = 5, .order = true}).hash);
    total.merge(result.report);
  }
  for (const Count count : {Count::ordered_events, Count::total_delivered,
                            Count::total_deduplicated, Count::total_fetched}) {
    EXPECT_GT(total[count], 0u) << to_text(count);
  }
}

TEST(OrderWorkload, ReportsMemberThatReceivesNoEvents) {
  World world({.nodes = 3});
  OrderWorkload workload(world, Random(1), {});
  for (const NodeId node : world.all_nodes()) world.start(node);
  world.run_until(world.now() + 10s);
  world.pause_logs(NodeId{2}, true);
  EXPECT_EQ(world.checkers().violations().count(), 0u);
  workload.expect_all();
  EXPECT_GT(world.checkers().violations().count(), 0u);
}

}  // namespace
}  // namespace starling::sim
