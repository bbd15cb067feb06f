#include "tests/agent/cli/agent_shell.h"

namespace starling::agent::cli {
namespace {

TEST(HostCommand, HostsANameWithTagsAndAddress) {
  const AgentShell agent;
  for (const std::ptrdiff_t position : {0, 2, 5}) {
    const std::string name = "gw" + std::to_string(position);
    std::vector<std::string> arguments{"-tag", "a=1", "-tag=b=2=3", "-advertise", "127.0.0.9:5"};
    arguments.insert(arguments.begin() + position, name);
    EXPECT_EQ(agent.out(host_command(), arguments), "Hosting " + name + "\n");
    EXPECT_TRUE(agent.shows(hosted_command(), name + "  127.0.0.9:5  alive  a=1,b=2=3\n"));
  }
  EXPECT_TRUE(agent.err(host_command(), {"gw0"}).starts_with("Error hosting gw0: "));
}

TEST(HostCommand, NeedsARunningProcess) {
  const AgentShell agent;
  EXPECT_TRUE(agent.err(host_command(), {"web", "-pid=99999999"}).contains("99999999"));
  EXPECT_EQ(agent.out(host_command(), {"web", "-pid", std::to_string(getpid())}), "Hosting web\n");
  for (const char* const pid : {"0", "-5"}) {
    EXPECT_EQ(agent.err(host_command(), {"web", "-pid", pid}),
              "Error: -pid must be a positive process ID\n");
  }
}

TEST(HostCommand, RejectsInvalidArguments) {
  for (const std::vector<std::string>& arguments :
       std::vector<std::vector<std::string>>{{}, {"a", "b"}, {"a", "-tag", "x=y", "b"}}) {
    const Outcome outcome = run_command(host_command(), arguments);
    EXPECT_EQ(outcome.status, 1);
    EXPECT_TRUE(outcome.err.starts_with("A name must be specified to host.\nUsage: "));
  }
  EXPECT_EQ(run_command(host_command(), {"a", "-tag", "x"}).err, "Error: Invalid tag: 'x'\n");
}

}  // namespace
}  // namespace starling::agent::cli
