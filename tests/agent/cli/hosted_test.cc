#include "tests/agent/cli/agent_shell.h"

namespace starling::agent::cli {
namespace {

TEST(HostedCommand, PrintsTextAndJson) {
  const AgentShell agent;
  agent.out(host_command(), {"gw", "-tag=role=web"});
  ASSERT_TRUE(agent.shows(hosted_command(), "gw  " + agent.bind + "  alive  role=web\n"));
  const auto members = agent.json(hosted_command())["members"];
  ASSERT_EQ(members.size(), 1U);
  EXPECT_EQ(members[0]["name"], "gw");
}

TEST(HostedCommand, PrintsTheErrorOfASerfAgent) {
  std::string responses;
  append(responses, ResponseHeader{.error = "", .sequence = 1});
  append(responses, ResponseHeader{.error = "Unsupported command", .sequence = 2});
  OneShotServer server(responses, 60);
  const Outcome outcome = run_command(hosted_command(), {"-rpc-addr=" + server.address()});
  EXPECT_EQ(outcome.err, "Error retrieving hosted members: Unsupported command\n");
  EXPECT_EQ(outcome.status, 1);
}

}  // namespace
}  // namespace starling::agent::cli
