#include "agent/cli/completion_text.h"
#include "agent/cli/lab_program.h"
#include "tests/agent/cli/replay.h"

namespace starling::agent::cli {
namespace {

TEST(CompletionCommand, PrintsScriptForEachShell) {
  const std::vector<Command> commands = documented_commands();
  EXPECT_EQ(run_command(completion_command(), {"bash"}).out, bash_completion(commands));
  EXPECT_EQ(run_command(completion_command(), {"zsh"}).out, zsh_completion(commands));
  EXPECT_EQ(run_command(completion_command(), {"fish"}).out, fish_completion(commands));
}

TEST(CompletionCommand, RequiresOneSupportedShell) {
  for (const std::vector<std::string>& arguments :
       std::vector<std::vector<std::string>>{{}, {"csh"}, {"bash", "zsh"}}) {
    const Outcome outcome = run_command(completion_command(), arguments);
    EXPECT_EQ(outcome.status, 1);
    EXPECT_TRUE(outcome.err.starts_with("A shell must be specified"));
  }
}

}  // namespace
}  // namespace starling::agent::cli
