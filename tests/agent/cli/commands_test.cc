#include <algorithm>
#include <sstream>

#include <gtest/gtest.h>

#include "agent/cli/command.h"

namespace starling::agent::cli {
namespace {

struct ProgramResult {
  int status;
  std::string out;
  std::string err;
};

ProgramResult run_with(const std::vector<std::string>& arguments) {
  std::ostringstream out;
  std::ostringstream err;
  Console console{.out = out, .err = err};
  const int status = run(arguments, console);
  return {status, out.str(), err.str()};
}

TEST(Commands, MissingOrUnknownCommandPrintsUsageAndExits127) {
  for (const std::vector<std::string>& arguments :
       std::vector<std::vector<std::string>>{{}, {"nonsense"}}) {
    const ProgramResult result = run_with(arguments);
    EXPECT_EQ(result.status, 127);
    EXPECT_EQ(result.out, "");
    EXPECT_TRUE(
        result.err.starts_with(arguments.empty() ? "Usage: " : "Unknown command \"nonsense\"."));
  }
}

TEST(Commands, HelpGoesToStdout) {
  for (const std::vector<std::string>& arguments :
       std::vector<std::vector<std::string>>{{"--help"},
                                             {"help"},
                                             {"help", "members"},
                                             {"members", "-name", "x", "-h"},
                                             {"agent", "-h"}}) {
    const ProgramResult result = run_with(arguments);
    EXPECT_EQ(result.status, 0);
    EXPECT_TRUE(result.out.starts_with("Usage: starling "));
    EXPECT_LT(std::ranges::count(result.out, '\n'), 70);
  }
}

TEST(Commands, VersionFlagDoesNotReplaceACommand) {
  EXPECT_EQ(run_with({"-v"}).out, run_with({"version"}).out);
  EXPECT_EQ(run_with({"event", "deploy", "-v"}).status, 1);
}

TEST(Commands, RejectsFlagsBeforeCommandName) {
  const ProgramResult result = run_with({"-x", "members"});
  EXPECT_EQ(result.status, 1);
  EXPECT_EQ(result.out, "");
  EXPECT_TRUE(result.err.starts_with("Flags must follow the command name"));
}

TEST(Commands, AreSortedAndHaveHelp) {
  const std::vector<Command> commands = all_commands();
  EXPECT_TRUE(std::ranges::is_sorted(commands, {}, &Command::name));
  for (const Command& command : commands) {
    EXPECT_TRUE(command.help.text.starts_with("Usage: starling " + std::string(command.name)))
        << command.name;
    EXPECT_FALSE(command.synopsis.empty()) << command.name;
  }
}

TEST(Commands, KvValueMayLookLikeAFlag) {
  for (const char* const value : {"-v", "-h", "-1"}) {
    const ProgramResult result =
        run_with({"kv", "set", "options", "-rpc-addr=127.0.0.1:1", "--", value});
    EXPECT_TRUE(result.err.contains("dial tcp 127.0.0.1:1:")) << result.err;
  }
  EXPECT_EQ(run_with({"kv", "set", "key", "-h"}).status, 1);
}

TEST(Commands, KvFlagsAreNotParsedAsKeys) {
  const ProgramResult result = run_with({"kv", "-rpc-addr=127.0.0.1:1", "list", "-format=json"});
  EXPECT_TRUE(result.err.starts_with("{")) << result.err;
  EXPECT_TRUE(run_with({"kv", "set", "-rpc-addr=127.0.0.1:1", "a"}).err.starts_with("Too few"));
}

TEST(Commands, LeaveRejectsAName) {
  const ProgramResult result = run_with({"leave", "-rpc-addr=127.0.0.1:1", "web-1"});
  EXPECT_EQ(result.status, 1);
  EXPECT_TRUE(result.err.starts_with("leave takes no arguments")) << result.err;
}

}  // namespace
}  // namespace starling::agent::cli
