#include "sim/workloads/process_timer.h"

#include <gtest/gtest.h>

#include "sim/world/probe.h"

namespace starling::sim {
namespace {

using std::chrono::seconds;

TEST(ProcessTimer, WakesOnceAndOnlyWhileProcessRuns) {
  World world(probed_world({.nodes = 3}, 1));
  const NodeId node{0};
  world.start(node);
  int wakeups = 0;
  ProcessTimer sender(world, node, [&] { ++wakeups; });
  sender.wake_at(world.now() + seconds(2));
  sender.wake_at(world.now() + seconds(1));
  world.run_until(world.now() + seconds(3));
  EXPECT_EQ(wakeups, 1);

  world.pause(node);
  sender.wake_at(world.now());
  world.run_until(world.now() + seconds(1));
  EXPECT_EQ(wakeups, 1);
  world.resume(node);
  world.run_until(world.now() + seconds(1));
  EXPECT_EQ(wakeups, 2);

  sender.wake_at(world.now());
  world.stop(node, false);
  world.start(node);
  world.run_until(world.now() + seconds(1));
  EXPECT_EQ(wakeups, 2);
}

}  // namespace
}  // namespace starling::sim
