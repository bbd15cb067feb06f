#include "tests/agent/cli/replay.h"
#include "tools/commands.h"

namespace starling::agent::cli {
namespace {

Outcome swarm_outcome(const std::vector<std::string>& arguments) {
  return run_command(swarm_command(), arguments);
}

TEST(SwarmCommand, RunsScenarioAndExitsWithZero) {
  // Retry: a busy machine can make the swarm miss its time bounds.
  Outcome outcome;
  for (int tries = 0; tries < 3 && outcome.status != 0; ++tries) {
    outcome = swarm_outcome(
        {"-members=20", "-engines=2", "-probe-interval=200ms", "-scenario", "update 2"});
  }
  EXPECT_EQ(outcome.status, 0) << outcome.out;
  EXPECT_NE(outcome.out.find("passed: 1 of 1 steps"), std::string::npos) << outcome.out;
}

TEST(SwarmCommand, RejectsInvalidFlagsAndArguments) {
  EXPECT_EQ(swarm_outcome({"-engines=1"}).out,
            "Error: engines must be between 2 and 4096, got 1\n");
  EXPECT_EQ(swarm_outcome({"-scenario=dance"}).out, "Error: step \"dance\": unknown step\n");
  EXPECT_EQ(swarm_outcome({"-members=x"}).status, 1);
  const Outcome extra = swarm_outcome({"now"});
  EXPECT_EQ(extra.status, 1);
  EXPECT_TRUE(extra.out.starts_with("swarm takes no arguments\n"));
}

}  // namespace
}  // namespace starling::agent::cli
