#include "tests/agent/cli/agent_shell.h"

namespace starling::agent::cli {
namespace {

TEST(ForceLeaveCommand, MatchesSerfRecording) {
  expect_as_recorded("cli:forceleave_unknown", force_leave_command());
}

TEST(ForceLeaveCommand, RequiresExactlyOneName) {
  const Outcome outcome = run_command(force_leave_command(), {"a", "b"});
  EXPECT_EQ(outcome.status, 1);
  EXPECT_TRUE(outcome.err.starts_with("A node name must be specified to force leave.\nUsage: "));
}

TEST(ForceLeaveCommand, RejectsUnknownMember) {
  const AgentShell agent;
  EXPECT_EQ(agent.err(force_leave_command(), {"x"}), "Error force leaving: unknown member \"x\"\n");
  agent.out(host_command(), {"x"});
  agent.out(unhost_command(), {"x"});
  agent.out(force_leave_command(), {"x"});
}

TEST(ForceLeaveCommand, StrictErrorsGoToStderr) {
  const Outcome outcome = run_command(force_leave_command(), {"-rpc-addr=127.0.0.1:1", "x"});
  EXPECT_EQ(outcome.status, 1);
  EXPECT_EQ(outcome.out, "");
  EXPECT_TRUE(outcome.err.starts_with("Error connecting to starling agent: "));
}

}  // namespace
}  // namespace starling::agent::cli
