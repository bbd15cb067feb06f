#include "tools/swarm/scenario.h"

#include <gtest/gtest.h>

namespace starling::agent::swarm {
namespace {

using std::chrono::seconds;

TEST(Scenario, ParsesEveryStepKind) {
  const auto steps = parse_scenario(
      " kill 1000 ; wait 10s; partition 1m;churn 2.5/s:20s; loss 5%:30s; loss 0.25;"
      "update 7;leave 3; kill-engine;starve 50%:5m;");
  ASSERT_TRUE(steps) << steps.error();
  ASSERT_EQ(steps->size(), 10u);
  const auto& a = *steps;
  EXPECT_EQ(a[0].kind, StepKind::kill);
  EXPECT_EQ(a[0].count, 1000u);
  EXPECT_EQ(a[0].text, "kill 1000");
  EXPECT_EQ(a[1].kind, StepKind::wait);
  EXPECT_EQ(a[1].length, seconds(10));
  EXPECT_EQ(a[2].kind, StepKind::partition);
  EXPECT_EQ(a[2].length, seconds(60));
  EXPECT_EQ(a[3].kind, StepKind::churn);
  EXPECT_EQ(a[3].rate, 2.5);
  EXPECT_EQ(a[3].length, seconds(20));
  EXPECT_EQ(a[4].kind, StepKind::loss);
  EXPECT_DOUBLE_EQ(a[4].probability, 0.05);
  EXPECT_EQ(a[4].length, seconds(30));
  EXPECT_DOUBLE_EQ(a[5].probability, 0.25);
  EXPECT_EQ(a[5].length, Duration::zero());
  EXPECT_EQ(a[6].kind, StepKind::update);
  EXPECT_EQ(a[7].kind, StepKind::leave);
  EXPECT_EQ(a[8].kind, StepKind::kill_engine);
  EXPECT_EQ(a[9].kind, StepKind::starve);
  EXPECT_DOUBLE_EQ(a[9].probability, 0.5);
  EXPECT_EQ(a[9].length, std::chrono::minutes(5));
}

TEST(Scenario, ErrorNamesInvalidStep) {
  const auto error_of = [](std::string_view script) {
    const auto steps = parse_scenario(script);
    return steps ? "none: " + std::string(script) : steps.error();
  };
  EXPECT_EQ(error_of("kill 1; dance"), "step \"dance\": unknown step");
  for (const std::string_view bad :
       {"kill", "kill 0", "kill -1", "kill 1x", "kill 1 2", "update", "leave 99999999999"}) {
    EXPECT_EQ(error_of(bad),
              "step \"" + std::string(bad) + "\": expected a member count greater than 0");
  }
  EXPECT_EQ(error_of("kill-engine 1"), "step \"kill-engine 1\": takes no argument");
  EXPECT_EQ(error_of("churn 5:10s"), "step \"churn 5:10s\": expected RATE/s:TIME");
  EXPECT_EQ(error_of("churn 5/s"), "step \"churn 5/s\": expected RATE/s:TIME");
  EXPECT_EQ(error_of("churn 0/s:1s"),
            "step \"churn 0/s:1s\": rate must be greater than 0 and at most 1e6/s");
  for (const std::string_view bad : {"loss 0", "loss 100%", "loss nan", "loss -1%", "loss"}) {
    EXPECT_EQ(error_of(bad),
              "step \"" + std::string(bad) + "\": expected a probability between 0 and 1");
  }
  EXPECT_EQ(error_of("starve 50%"), "step \"starve 50%\": expected SHARE%:TIME");
  EXPECT_EQ(error_of("starve 100%:1s"),
            "step \"starve 100%:1s\": expected a share between 0 and 100%");
  EXPECT_EQ(error_of("wait 0s"),
            "step \"wait 0s\": duration must be greater than 0 and at most 24h");
  EXPECT_EQ(error_of("wait 25h"),
            "step \"wait 25h\": duration must be greater than 0 and at most 24h");
  EXPECT_NE(error_of("partition").find("invalid duration"), std::string::npos);
}

TEST(Scenario, RejectsTooManySteps) {
  std::string script;
  for (std::size_t i = 0; i < steps_max; ++i) script += "kill 1;";
  EXPECT_TRUE(parse_scenario(script));
  script += "kill 1";
  ASSERT_FALSE(parse_scenario(script));
  EXPECT_EQ(parse_scenario(script).error(), "scenario has more than 64 steps");
  EXPECT_TRUE(parse_scenario("")->empty());
}

TEST(Scenario, EveryStepKindHasAName) {
  for (const StepKind kind :
       {StepKind::kill, StepKind::kill_engine, StepKind::partition, StepKind::churn, StepKind::loss,
        StepKind::update, StepKind::leave, StepKind::wait, StepKind::starve, StepKind::event}) {
    EXPECT_NE(to_text(kind), "?");
  }
}

}  // namespace
}  // namespace starling::agent::swarm
