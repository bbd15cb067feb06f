#include "sim/causal_order_workload.h"

#include <gtest/gtest.h>

#include "sim/campaign.h"
#include "sim/probe.h"

namespace starling::sim {
namespace {

using std::chrono::seconds;

TEST(CausalOrderWorkload, RunsWhenEverythingIsEnabled) {
  RunOptions options;
  options.nodes = 5;
  options.everything = true;
  const RunResult result = run_seed(1, options);
  EXPECT_TRUE(result.ok()) << result.kept.at(0).text;
  EXPECT_GT(result.report[Count::ordered_events], 0U);
}

TEST(CausalOrderWorkload, ReportsEventLostInPartition) {
  World world(probed_world({.nodes = 4}, 1));
  Random random(1);
  settle(world, random);
  CausalOrderWorkload workload(world, random);
  world.run_until(world.now() + seconds(20));
  workload.schedule_for(seconds(5));
  world.run_until(world.now() + seconds(5));
  workload.expect_all();
  EXPECT_EQ(world.checkers().violations().count(), 0U);

  world.links().split(1, std::vector<std::uint8_t>{0, 0, 1, 1});
  workload.schedule_for(seconds(5));
  world.run_until(world.now() + seconds(5));
  workload.expect_all();
  ASSERT_EQ(world.checkers().violations().count(), 1U);
  EXPECT_EQ(world.checkers().violations().kept().at(0).rule, Rule::event_lost);
}

}  // namespace
}  // namespace starling::sim
