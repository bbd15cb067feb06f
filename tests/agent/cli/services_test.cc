#include "tests/agent/cli/agent_shell.h"

namespace starling::agent::cli {
namespace {

TEST(ServicesCommand, ListsEachInstanceOnceWithItsState) {
  const AgentShell agent(
      {"-tag=role=web", "-tag=svc.web.x=80", "-tag=svc.web.y=127.0.0.2:81 down tls"});
  ASSERT_TRUE(agent.shows(members_command(), "alive"));
  EXPECT_EQ(agent.out(services_command()),
            "web  a  x  127.0.0.1:80  up\nweb  a  y  127.0.0.2:81  down tls\n");
}

}  // namespace
}  // namespace starling::agent::cli
