#include "agent/swarm/scenario_step.h"

#include "agent/swarm/bootstrap.h"
#include "tests/agent/swarm/small_swarm.h"

namespace starling::agent::swarm {
namespace {

class Performing : public testing::Test {
 protected:
  Performing() { form(); }
  void form() {
    const Bootstrap built = build_up_undisturbed(swarm_, small_options());
    EXPECT_TRUE(built.converged) << built.problem;
  }
  // In a new swarm if the machine was so busy that the result says nothing.
  StepResult perform_one(std::string_view text) {
    StepResult result;
    for (int tries = 0; tries < 5; ++tries) {
      if (swarm_->stood_still()) form();
      result = perform(swarm_->stage(), parse_scenario(text)->front());
      if (!swarm_->stood_still()) break;
    }
    return result;
  }
  std::optional<SmallSwarm> swarm_;
};

TEST_F(Performing, Kill) {
  const StepResult result = perform_one("kill 3");
  EXPECT_TRUE(result.passed) << result.verdict;
  EXPECT_EQ(result.subjects, 3u);
  EXPECT_EQ(result.times.reported_by_all, 3u);
  EXPECT_EQ(result.times.detection.count(), 3u);
  EXPECT_EQ(result.times.spread.count(), 6u);
  EXPECT_EQ(result.false_failures, 0u);
  EXPECT_EQ(result.failures, 9u);
  // Nobody is declared dead before the shortest suspicion has passed.
  EXPECT_GE(result.times.detection.min(), 4 * swarm_->plan().swim.probe_interval);
  EXPECT_LE(result.times.last.max(), result.bound);
  EXPECT_EQ(swarm_->stage().living_count(), 57u);
  EXPECT_EQ(swarm_->stage().agreement().failed, 3u);
}

TEST_F(Performing, KillEngine) {
  const StepResult result = perform_one("kill-engine");
  EXPECT_TRUE(result.passed) << result.verdict;
  EXPECT_EQ(result.subjects, 20u);
  EXPECT_EQ(result.times.reported_by_all, 20u);
  EXPECT_EQ(swarm_->stage().agreement().engines, 2u);
}

TEST_F(Performing, UpdateAndLeave) {
  const StepResult updated = perform_one("update 5");
  EXPECT_TRUE(updated.passed) << updated.verdict;
  EXPECT_EQ(updated.times.reported_by_all, 5u);
  EXPECT_EQ(updated.failures, 0u);
  const StepResult left = perform_one("leave 2");
  EXPECT_TRUE(left.passed) << left.verdict;
  EXPECT_EQ(swarm_->stage().agreement().left, 2u);
}

TEST_F(Performing, EventsReachEveryEngineByAnyRule) {
  StepResult told = perform_one("event 5");
  // Who is late with an answer is asked again, which a busy machine may bring about each time.
  for (int tries = 1; tries < 5 && told.copies >= 1.1; ++tries) told = perform_one("event 5");
  EXPECT_TRUE(told.passed) << told.verdict;
  EXPECT_EQ(told.times.reported_by_all, 5u);
  // Three engines: the sender tells both others.
  EXPECT_GE(told.copies, 2.0 / 3 - 0.01);
  EXPECT_LT(told.copies, 1.1) << "a late answer is asked for again, but seldom";
  const StepResult counted = perform_one("event 5 count");
  EXPECT_TRUE(counted.passed) << counted.verdict;
  EXPECT_GT(counted.copies, 4);
  // Nobody tells ids for it; lists that follow probes may have some.
  EXPECT_LT(counted.ids, 1);
}

TEST_F(Performing, ChurnBringsEverybodyBack) {
  const StepResult result = perform_one("churn 20/s:1s");
  EXPECT_TRUE(result.passed) << result.verdict;
  EXPECT_GE(result.subjects, 10u);
  EXPECT_EQ(swarm_->stage().agreement().alive, 60u);
  for (std::uint32_t member = 0; member < 60; ++member) {
    EXPECT_FALSE(swarm_->population().excused(member));
  }
}

TEST_F(Performing, PartitionHeals) {
  StepResult result;
  // Engines that are late take nobody for dead: they may need longer to lose each other.
  for (const char* const text : {"partition 10s", "partition 30s", "partition 90s"}) {
    result = perform_one(text);
    if (result.failures > 0) break;
  }
  EXPECT_TRUE(result.passed) << result.verdict;
  EXPECT_GT(result.failures, 0u) << "the halves must have lost each other";
  EXPECT_GT(result.views_most, 1u);
  EXPECT_EQ(result.false_failures, 0u);
  EXPECT_EQ(swarm_->stage().agreement().alive, 60u);
  EXPECT_FALSE(swarm_->population().excused(0));
}

TEST_F(Performing, LossAndWait) {
  const StepResult lossy = perform_one("loss 2%:2s");
  EXPECT_TRUE(lossy.passed) << lossy.verdict;
  EXPECT_EQ(swarm_->stage().cuts().loss(), 0.0);
  const StepResult waited = perform_one("wait 1s");
  EXPECT_TRUE(waited.passed) << waited.verdict;
}

// Who is merely late must not take others for dead.
TEST_F(Performing, StarvedEnginesLoseNobody) {
  StepResult result;
  for (const char* const text : {"starve 90%:2s", "starve 90%:20s"}) {
    result = perform_one(text);
    if (result.starved > Duration::zero()) break;
  }
  EXPECT_TRUE(result.passed) << result.verdict;
  EXPECT_GT(result.starved, Duration::zero());
  EXPECT_EQ(result.failures, 0u);
  EXPECT_EQ(swarm_->stage().agreement().alive, 60u);
}

// A member that dies without an act to excuse it is what a false positive looks like.
TEST_F(Performing, FalseFailuresFailTheAct) {
  StepResult result;
  for (const char* const text : {"wait 15s", "wait 60s"}) {
    swarm_->stage().order(1, {.kind = Order::Kind::abandon, .member = 25});
    result = perform(swarm_->stage(), parse_scenario(text)->front());
    if (result.false_failures == 3 && !swarm_->stood_still()) break;
    form();  // as above
  }
  EXPECT_FALSE(result.passed);
  EXPECT_EQ(result.false_failures, 3u);
  EXPECT_NE(result.verdict.find("3 reports of a failure that was none"), std::string::npos);
}

TEST_F(Performing, InterruptedIsNotPassed) {
  swarm_->interrupt();
  const StepResult result = perform(swarm_->stage(), parse_scenario("kill 1")->front());
  EXPECT_FALSE(result.passed);
  EXPECT_EQ(result.verdict, "interrupted");
}

}  // namespace
}  // namespace starling::agent::swarm
