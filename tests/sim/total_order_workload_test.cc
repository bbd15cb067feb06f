#include "sim/total_order_workload.h"

#include <gtest/gtest.h>

#include "sim/campaign.h"
#include "sim/probe.h"

namespace starling::sim {
namespace {

using std::chrono::seconds;

TEST(TotalOrderWorkload, RunsWhenEverythingIsEnabled) {
  RunOptions options;
  options.nodes = 5;
  options.everything = true;
  const RunResult result = run_seed(1, options);
  EXPECT_TRUE(result.ok()) << result.kept.at(0).text;
  EXPECT_GT(result.report[Count::total_acknowledged], 0U);
  EXPECT_GT(result.report[Count::total_delivered], 0U);
}

TEST(TotalOrderWorkload, ReportsEventsLostInPartition) {
  for (const bool split : {false, true}) {
    World world(probed_world({.nodes = 4}, 1));
    Random random(1);
    settle(world, random);
    TotalOrderWorkload workload(world, random);
    world.run_until(world.now() + seconds(20));
    if (split) world.links().split(1, std::vector<std::uint8_t>{0, 0, 1, 1});
    workload.schedule_for(seconds(5));
    world.run_until(world.now() + seconds(10));
    workload.expect_all();
    const std::vector<Violation>& found = world.checkers().violations().kept();
    EXPECT_EQ(std::ranges::count(found, Rule::total_order_broken, &Violation::rule) > 0, split);
    EXPECT_EQ(found.empty(), !split);
  }
}

// No other member has these events or knows their topic, and no later event reveals them.
TEST(TotalOrderWorkload, EventsOfIsolatedSequencerSpreadAfterItsRestart) {
  World world(probed_world({.nodes = 4}, 1));
  Random random(1);
  settle(world, random);
  TotalOrderWorkload workload(world, random);
  world.run_until(world.now() + seconds(20));
  std::vector<std::uint8_t> groups(4);
  groups[index_of(workload.sequencer())] = 1;
  world.links().split(1, groups);
  workload.schedule_for(seconds(1));
  world.run_until(world.now() + seconds(40));  // the next process would gossip newer events again
  ASSERT_GT(world.report()[Count::total_acknowledged], 0U);
  world.stop(workload.sequencer(), false);
  world.start(workload.sequencer());
  world.links().heal(1);
  world.run_until(world.now() + seconds(10));
  workload.expect_all();
  EXPECT_TRUE(world.checkers().violations().kept().empty());
}

TEST(TotalOrderWorkload, ReportsEventThatIsNeverSequenced) {
  World world(probed_world({.nodes = 4}, 1));
  Random random(1);
  settle(world, random);
  TotalOrderWorkload workload(world, random);
  for (const NodeId node : world.all_nodes()) world.stall(node);
  workload.expect_all();
  const std::vector<Violation>& found = world.checkers().violations().kept();
  EXPECT_EQ(std::ranges::count(found, Rule::never_sequenced, &Violation::rule), 1);
}

}  // namespace
}  // namespace starling::sim
