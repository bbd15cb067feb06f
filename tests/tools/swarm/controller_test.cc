#include "tools/swarm/controller.h"

#include <set>

#include "tests/tools/swarm/small_swarm.h"

namespace starling::agent::swarm {
namespace {

using WaitResult = SwarmController::WaitResult;
using std::chrono::milliseconds;

TEST(SwarmController, WaitEndsWhenDoneOrTimedOut) {
  SmallSwarm swarm(small_options());
  unsigned calls = 0;
  EXPECT_EQ(
      swarm.controller().wait({"count", std::chrono::minutes(1)}, [&] { return ++calls == 3; }),
      WaitResult::done);
  EXPECT_EQ(calls, 3u);
  EXPECT_EQ(swarm.last_activity(), "count");
  EXPECT_EQ(swarm.controller().wait({"never", milliseconds(1)}, [] { return false; }),
            WaitResult::timed_out);
  EXPECT_GE(swarm.ticks(), 4u);
}

TEST(SwarmController, WaitEndsWhenInterrupted) {
  SmallSwarm swarm(small_options());
  swarm.interrupt();
  EXPECT_EQ(swarm.controller().wait({"x", std::chrono::hours(1)}, [] { return false; }),
            WaitResult::interrupted);
  EXPECT_TRUE(swarm.result().interrupted);
  EXPECT_EQ(swarm.controller().wait({"x", std::chrono::hours(1)}, [] { return true; }),
            WaitResult::interrupted);
}

TEST(SwarmController, WaitEndsAtRunTimeout) {
  SwarmOptions options = small_options();
  options.timeout = milliseconds(1);
  SmallSwarm swarm(options);
  EXPECT_EQ(swarm.controller().wait({"x", std::chrono::hours(1)}, [] { return false; }),
            WaitResult::timed_out);
}

TEST(SwarmController, SamplesDistinctLiveMembers) {
  SmallSwarm swarm(small_options());
  SwarmController& controller = swarm.controller();
  const auto some = controller.choose_living(10);
  EXPECT_EQ(std::set(some.begin(), some.end()).size(), 10u);
  for (const std::uint32_t member : some) {
    controller.remove_living(member);
    controller.remove_living(member);
  }
  EXPECT_EQ(controller.living_count(), 50u);
  const auto rest = controller.choose_living(1'000);
  EXPECT_EQ(rest.size(), 50u);
  for (const std::uint32_t member : rest) EXPECT_TRUE(controller.living(member));
}

TEST(SwarmController, StoppingEngineRemovesItsMembers) {
  SmallSwarm swarm(small_options());
  SwarmController& controller = swarm.controller();
  controller.end_engine(1);
  EXPECT_FALSE(controller.running()[1]);
  EXPECT_EQ(controller.living_count(), 40u);
  EXPECT_EQ(controller.wait({"end", std::chrono::minutes(1)},
                            [&] { return controller.engines()[1].ended; }),
            WaitResult::done);
  EXPECT_EQ(controller.agreement().engines, 2u);
}

}  // namespace
}  // namespace starling::agent::swarm
