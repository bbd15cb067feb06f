#include "tests/agent/cli/agent_shell.h"

namespace starling::agent::cli {
namespace {

TEST(UnhostCommand, MakesAHostedMemberLeave) {
  const AgentShell agent;
  agent.out(host_command(), {"gw"});
  EXPECT_EQ(agent.out(unhost_command(), {"gw"}), "gw has left\n");
  EXPECT_TRUE(agent.shows(members_command(), "left"));
  EXPECT_TRUE(agent.err(unhost_command(), {"gw"}).starts_with("Error unhosting gw: "));
  EXPECT_TRUE(agent.err(unhost_command())
                  .starts_with("A name must be specified to unhost.\nUsage: starling unhost name"));
}

}  // namespace
}  // namespace starling::agent::cli
