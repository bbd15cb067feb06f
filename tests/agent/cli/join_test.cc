#include "tests/agent/cli/agent_shell.h"

namespace starling::agent::cli {
namespace {

TEST(JoinCommand, MatchesSerfRecording) {
  expect_as_recorded("cli:join", join_command());
  expect_as_recorded("cli:join_replay", join_command());
  expect_as_recorded("cli:join_fail", join_command());
  expect_as_recorded("cli:join_named", join_command());
}

TEST(JoinCommand, PrintsJsonAndErrors) {
  const AgentShell agent({"-profile=lan"});
  EXPECT_EQ(agent.out(join_command(), {agent.bind, "-format=json"}), "{\"reached\":1}\n");
  EXPECT_TRUE(nlohmann::json::parse(agent.err(join_command(), {"127.0.0.1:1", "-format=json"}))
                  .contains("error"));
  EXPECT_TRUE(
      agent.err(join_command(), {"127.0.0.1:1"}).starts_with("Error joining the cluster: "));
}

TEST(JoinCommand, RequiresAnAddress) {
  const Outcome outcome = run_command(join_command(), {});
  EXPECT_EQ(outcome.status, 1);
  EXPECT_TRUE(outcome.err.starts_with("At least one address to join must be specified.\nUsage: "));
}

}  // namespace
}  // namespace starling::agent::cli
