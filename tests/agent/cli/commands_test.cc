#include <algorithm>
#include <sstream>

#include <gtest/gtest.h>

#include "agent/cli/command.h"

namespace starling::agent::cli {
namespace {

struct Ran {
  int status;
  std::string out;
  std::string err;
};

Ran run_with(const std::vector<std::string>& arguments) {
  std::ostringstream out;
  std::ostringstream err;
  Console console{.out = out, .err = err};
  const int status = run(arguments, console);
  return {status, out.str(), err.str()};
}

TEST(Commands, MissingOrUnknownCommandPrintsUsageAndExits127) {
  for (const std::vector<std::string>& arguments :
       std::vector<std::vector<std::string>>{{}, {"nonsense"}}) {
    const Ran ran = run_with(arguments);
    EXPECT_EQ(ran.status, 127);
    EXPECT_EQ(ran.out, "");
    EXPECT_TRUE(ran.err.starts_with("Usage: starling [--version] [--help] <command> [<args>]\n"));
    EXPECT_EQ(ran.err.ends_with("Unknown command \"nonsense\".\n"), !arguments.empty());
  }
}

TEST(Commands, HelpGoesToStderr) {
  const Ran top = run_with({"--help"});
  EXPECT_EQ(top.status, 0);
  EXPECT_NE(top.err.find("    members "), std::string::npos);
  const Ran members = run_with({"members", "-name", "x", "-h"});
  EXPECT_EQ(members.status, 0);
  EXPECT_EQ(members.out, "");
  EXPECT_TRUE(members.err.starts_with("Usage: starling members [options]\n"));
}

TEST(Commands, VersionFlagAppliesInAnyPosition) {
  EXPECT_EQ(run_with({"members", "--version"}).out, run_with({"version"}).out);
  EXPECT_EQ(run_with({"-v"}).status, 0);
}

TEST(Commands, RejectsFlagsBeforeCommandName) {
  const Ran ran = run_with({"-x", "members"});
  EXPECT_EQ(ran.status, 1);
  EXPECT_EQ(ran.out, "");
  EXPECT_TRUE(ran.err.starts_with("Flags must follow the command name"));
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
    const Ran ran = run_with({"kv", "set", "options", value, "-rpc-addr=127.0.0.1:1"});
    EXPECT_TRUE(ran.out.contains("dial tcp 127.0.0.1:1:")) << ran.out;
  }
  EXPECT_EQ(run_with({"kv", "set", "-h"}).status, 0);
}

TEST(Commands, KvFlagsAreNotParsedAsKeys) {
  const Ran ran = run_with({"kv", "-rpc-addr=127.0.0.1:1", "list", "-format=json"});
  EXPECT_TRUE(ran.out.starts_with("{")) << ran.out;
  EXPECT_TRUE(run_with({"kv", "set", "-rpc-addr=127.0.0.1:1", "a"}).out.starts_with("Too few"));
}

TEST(Commands, LeaveRejectsAName) {
  const Ran ran = run_with({"leave", "-rpc-addr=127.0.0.1:1", "web-1"});
  EXPECT_EQ(ran.status, 1);
  EXPECT_TRUE(ran.out.starts_with("leave takes no name")) << ran.out;
}

}  // namespace
}  // namespace starling::agent::cli
