#include "sim/workloads/broadcast_workload.h"

#include <gtest/gtest.h>

#include "sim/world/probe.h"
#include "tests/sim/nodes.h"

namespace starling::sim {
namespace {

class BroadcastWorkloadTest : public testing::Test {
 protected:
  BroadcastWorkloadTest() {
    Random random(1);
    settle(world_, random);
    world_.run_until(world_.now() + std::chrono::seconds(2));
  }
  bool broke(Rule rule) {
    const std::vector<Violation>& kept = world_.checkers().violations().kept();
    return std::ranges::find(kept, rule, &Violation::rule) != kept.end();
  }

  World world_{probed_world({.nodes = 4}, 1)};
  BroadcastWorkload workload_{world_, Random(1)};
};

TEST_F(BroadcastWorkloadTest, BurstLargerThanCommandRingReachesAllNodes) {
  workload_.rule_out_faults();
  workload_.send(a, {.events = 2'000});
  workload_.send(a, {.payload_bytes = 100'000});
  workload_.expect_all(std::chrono::seconds(10));
  EXPECT_EQ(world_.checkers().violations().count(), 0u);
  EXPECT_EQ(world_.report()[Count::user_events], 4 * 2'001u);
}

TEST_F(BroadcastWorkloadTest, ReportsConsumerThatNeverReads) {
  world_.pause_logs(b, true);
  workload_.send(a, {});
  workload_.expect_all(std::chrono::seconds(2));
  EXPECT_TRUE(broke(Rule::event_lost));
}

TEST_F(BroadcastWorkloadTest, ReportsFailedMemberIfFaultsAreRuledOut) {
  workload_.rule_out_faults();
  world_.stop(c, false);
  world_.run_until(world_.now() + std::chrono::seconds(60));
  EXPECT_TRUE(broke(Rule::false_failure));
}

TEST_F(BroadcastWorkloadTest, ReportsEventThatIsNeverAcknowledged) {
  world_.pause(a);
  workload_.send(a, {});
  workload_.expect_all(std::chrono::seconds(1));
  EXPECT_TRUE(broke(Rule::completion_missing));
}

}  // namespace
}  // namespace starling::sim
