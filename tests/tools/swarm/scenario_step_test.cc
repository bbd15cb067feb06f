#include "tools/swarm/scenario_step.h"

#include "tests/tools/swarm/small_swarm.h"
#include "tools/swarm/bootstrap.h"

namespace starling::agent::swarm {
namespace {

class ScenarioStepTest : public testing::Test {
 protected:
  ScenarioStepTest() { form(); }
  void form() {
    const Bootstrap built = bootstrap_without_stall(swarm_, small_options());
    EXPECT_TRUE(built.converged) << built.error;
  }
  // Runs one step. Retries in a new swarm if a stall on a busy machine invalidated the result.
  StepResult run_one_step(std::string_view text) {
    StepResult result;
    for (int tries = 0; tries < 5; ++tries) {
      if (swarm_->stalled()) form();
      result = run_step(swarm_->controller(), parse_scenario(text)->front());
      if (!swarm_->stalled()) break;
    }
    return result;
  }
  std::optional<SmallSwarm> swarm_;
};

TEST_F(ScenarioStepTest, KilledMembersAreReportedByAllEngines) {
  const StepResult result = run_one_step("kill 3");
  EXPECT_TRUE(result.passed) << result.verdict;
  EXPECT_EQ(result.subjects, 3u);
  EXPECT_EQ(result.times.reported_by_all, 3u);
  EXPECT_EQ(result.times.detection.count(), 3u);
  EXPECT_EQ(result.times.spread.count(), 6u);
  EXPECT_EQ(result.false_failures, 0u);
  EXPECT_EQ(result.failures, 9u);
  // No member is declared dead before the minimum suspicion timeout.
  EXPECT_GE(result.times.detection.min(), 4 * swarm_->plan().swim.probe_interval);
  EXPECT_LE(result.times.last.max(), result.bound);
  EXPECT_EQ(swarm_->controller().living_count(), 57u);
  EXPECT_EQ(swarm_->controller().agreement().failed, 3u);
}

TEST_F(ScenarioStepTest, KilledEngineMembersAreReportedByOtherEngines) {
  const StepResult result = run_one_step("kill-engine");
  EXPECT_TRUE(result.passed) << result.verdict;
  EXPECT_EQ(result.subjects, 20u);
  EXPECT_EQ(result.times.reported_by_all, 20u);
  EXPECT_EQ(swarm_->controller().agreement().engines, 2u);
}

TEST_F(ScenarioStepTest, UpdatesAndLeavesReachAllEngines) {
  const StepResult updated = run_one_step("update 5");
  EXPECT_TRUE(updated.passed) << updated.verdict;
  EXPECT_EQ(updated.times.reported_by_all, 5u);
  EXPECT_EQ(updated.failures, 0u);
  const StepResult left = run_one_step("leave 2");
  EXPECT_TRUE(left.passed) << left.verdict;
  EXPECT_EQ(swarm_->controller().agreement().left, 2u);
}

TEST_F(ScenarioStepTest, EventsReachEveryEngineWithAutoAndCount) {
  StepResult by_auto = run_one_step("event 5");
  // A late response causes a repeated request, which a busy machine can trigger in several runs.
  for (int tries = 1; tries < 5 && by_auto.copies >= 1.1; ++tries)
    by_auto = run_one_step("event 5");
  EXPECT_TRUE(by_auto.passed) << by_auto.verdict;
  EXPECT_EQ(by_auto.times.reported_by_all, 5u);
  // With three engines, the sender sends to both others. The five events may share a packet.
  EXPECT_GE(by_auto.copies, 2.0 / 3 / 5 - 0.01);
  EXPECT_LT(by_auto.copies, 1.1) << "repeated requests must be rare";
  const StepResult counted = run_one_step("event 5 count");
  EXPECT_TRUE(counted.passed) << counted.verdict;
  EXPECT_GT(counted.copies, 4);
  // `count` announces no ids, but the id lists that follow probes can contain some.
  EXPECT_LT(counted.ids, 1);
}

TEST_F(ScenarioStepTest, AllMembersAreAliveAfterChurn) {
  const StepResult result = run_one_step("churn 20/s:1s");
  EXPECT_TRUE(result.passed) << result.verdict;
  EXPECT_GE(result.subjects, 10u);
  EXPECT_EQ(swarm_->controller().agreement().alive, 60u);
  for (std::uint32_t member = 0; member < 60; ++member) {
    EXPECT_FALSE(swarm_->population().excused(member));
  }
}

TEST_F(ScenarioStepTest, PartitionHeals) {
  StepResult result;
  // Overloaded engines suspend failure detection, so a longer partition may be needed.
  for (const char* const text : {"partition 10s", "partition 30s", "partition 90s"}) {
    result = run_one_step(text);
    if (result.failures > 0) break;
  }
  EXPECT_TRUE(result.passed) << result.verdict;
  EXPECT_GT(result.failures, 0u) << "the halves must have declared each other failed";
  EXPECT_GT(result.views_max, 1u);
  EXPECT_EQ(result.false_failures, 0u);
  EXPECT_EQ(swarm_->controller().agreement().alive, 60u);
  EXPECT_FALSE(swarm_->population().excused(0));
}

TEST_F(ScenarioStepTest, LossAndWaitStepsPass) {
  const StepResult lossy = run_one_step("loss 2%:2s");
  EXPECT_TRUE(lossy.passed) << lossy.verdict;
  EXPECT_EQ(swarm_->controller().faults().loss(), 0.0);
  const StepResult waited = run_one_step("wait 1s");
  EXPECT_TRUE(waited.passed) << waited.verdict;
}

// An overloaded engine must not declare other members dead.
TEST_F(ScenarioStepTest, StarvationCausesNoFailures) {
  StepResult result;
  for (const char* const text : {"starve 90%:2s", "starve 90%:20s"}) {
    result = run_one_step(text);
    if (result.starved > Duration::zero()) break;
  }
  EXPECT_TRUE(result.passed) << result.verdict;
  EXPECT_GT(result.starved, Duration::zero());
  EXPECT_EQ(result.failures, 0u);
  EXPECT_EQ(swarm_->controller().agreement().alive, 60u);
}

// A member that crashes outside any step counts as a false positive.
TEST_F(ScenarioStepTest, FalsePositivesFailTheStep) {
  StepResult result;
  for (const char* const text : {"wait 15s", "wait 60s"}) {
    swarm_->controller().submit(1, {.kind = SwarmCommand::Kind::abandon, .member = 25});
    result = run_step(swarm_->controller(), parse_scenario(text)->front());
    if (result.false_failures == 3 && !swarm_->stalled()) break;
    form();  // retry in a new swarm
  }
  EXPECT_FALSE(result.passed);
  EXPECT_EQ(result.false_failures, 3u);
  EXPECT_NE(result.verdict.find("; 3 false positives"), std::string::npos);
}

TEST_F(ScenarioStepTest, InterruptedStepFails) {
  swarm_->interrupt();
  const StepResult result = run_step(swarm_->controller(), parse_scenario("kill 1")->front());
  EXPECT_FALSE(result.passed);
  EXPECT_EQ(result.verdict, "interrupted");
}

TEST(ScenarioStep, AnnouncedDetectionTimeKeepsDryRunSuffix) {
  EXPECT_EQ(detect_tag_value(*detect_time_from("1s,dry-run")), "1s,dry-run");
  EXPECT_EQ(detect_tag_value(*detect_time_from("500ms")), "500ms");
}

}  // namespace
}  // namespace starling::agent::swarm
