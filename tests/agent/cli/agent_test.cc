#include "agent/cli/man_page.h"
#include "agent/config/options.h"
#include "tests/agent/cli/replay.h"

namespace starling::agent::cli {
namespace {

TEST(AgentCommand, UnknownFlagPrintsErrorAndHelp) {
  const Outcome outcome = run_command(agent_command(), {"-x"}, true);
  EXPECT_EQ(outcome.status, 1);
  EXPECT_EQ(outcome.err, "flag provided but not defined: -x\n");
  EXPECT_TRUE(outcome.out.starts_with("==> Usage: starling agent [options]\n"));
}

TEST(AgentCommand, InvalidConfigurationExitsWithError) {
  const Outcome outcome = run_command(agent_command(), {"-config-file", "/nonexistent"}, true);
  EXPECT_EQ(outcome.status, 1);
  EXPECT_EQ(outcome.err, "");
  EXPECT_EQ(outcome.out,
            "==> Error reading '/nonexistent': open /nonexistent: no such file or directory\n");
  EXPECT_EQ(run_command(agent_command(), {"-profile=x"}, true).out, "==> Unknown profile: x\n");
  EXPECT_EQ(run_command(agent_command(), {"-role=web", "-profile=x"}, true).out,
            "==> Deprecation warning: 'Role' has been replaced with 'Tags'\n"
            "==> Unknown profile: x\n");
}

// The help lists only the keys that have no flag; the manual page lists all keys.
TEST(AgentCommand, DocumentsEveryConfigurationKey) {
  const Command command = agent_command();
  const std::string page = man_page(command);
  for (const Option& option : all_options) {
    if (option.key.empty()) continue;
    EXPECT_NE(page.find(".TP\n\\fB" + std::string(option.key) + "\\fR"), std::string::npos)
        << option.key;
    const bool in_help = command.help.text.contains("\n  " + std::string(option.key));
    EXPECT_EQ(in_help, option.flag.name.empty()) << option.key;
  }
  EXPECT_TRUE(command.help.text.contains("\n  rpc_clients_max=128       Maximum number of RPC"));
  EXPECT_TRUE(page.contains("\\fBstart_join\\fR\nSame as \\fB\\-join\\fR.\n"));
}

}  // namespace
}  // namespace starling::agent::cli
