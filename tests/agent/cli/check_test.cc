#include "tests/agent/cli/agent_shell.h"

namespace starling::agent::cli {
namespace {

TEST(CheckCommand, ReportsToATtlCheck) {
  const AgentShell agent({R"(-service={"name": "jobs", "port": 1, "check": {"ttl": "1h"}})"});
  agent.out(check_command(), {"jobs"});
  EXPECT_TRUE(agent.shows(services_command(), " up\n"));
  agent.out(check_command(), {"jobs", "-fail", "-output=full"});
  EXPECT_TRUE(agent.shows(services_command(), "down reported"));
  EXPECT_TRUE(agent.err(check_command(), {"x"}).starts_with("Error updating check: no TTL check"));
}

}  // namespace
}  // namespace starling::agent::cli
