// Tests how every command reports errors: by default, under the name serf, and in JSON.
#include <map>
#include <sstream>

#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include "agent/cli/command.h"
#include "tests/agent/cli/replay.h"

namespace starling::agent::cli {
namespace {

using ArgumentList = std::vector<std::string>;

struct SubcommandResult {
  int status;
  std::string out, err;
};

SubcommandResult run_subcommand(const std::string& command, ArgumentList arguments,
                                bool as_serf = false) {
  arguments.insert(arguments.begin(), command);
  std::ostringstream out, err;
  Console console{.out = out, .err = err, .as_serf = as_serf};
  const int status = run(arguments, console);
  return {status, out.str(), err.str()};
}

// The commands that connect to an agent, each with the positional arguments that it requires.
const std::map<std::string, ArgumentList>& rpc_commands() {
  static const std::map<std::string, ArgumentList> all{
      {"bench", {}},
      {"event", {"deploy"}},
      {"explain", {"x"}},
      {"follow", {}},
      {"force-leave", {"x"}},
      {"host", {"x"}},
      {"hosted", {}},
      {"info", {}},
      {"join", {"x"}},
      {"keys", {}},
      {"kv", {"list"}},
      {"leave", {}},
      {"members", {}},
      {"monitor", {}},
      {"query", {"uptime"}},
      {"reachability", {}},
      {"rtt", {"x"}},
      {"tags", {}},
      {"top", {}},
      {"topics", {}},
      {"trace", {}},
      {"unhost", {"x"}},
      {"check", {"x"}},
      {"services", {}},
      {"cells", {}},
      {"status", {}},
      {"token", {}},
      {"maintenance", {"end"}},
  };
  return all;
}
// Additional flags that a command needs to reach the point of connecting.
ArgumentList required_flags(const std::string& command) {
  if (command == "keys") return {"-list"};
  if (command == "tags") return {"-set=a=b"};
  if (command == "top") return {"-count=1"};
  return {};
}

ArgumentList connect_arguments(const std::string& command, const ArgumentList& mode_flags) {
  ArgumentList arguments{"-rpc-addr=127.0.0.1:1"};
  arguments.insert(arguments.end(), mode_flags.begin(), mode_flags.end());
  for (const ArgumentList& more : {required_flags(command), rpc_commands().at(command)}) {
    arguments.insert(arguments.end(), more.begin(), more.end());
  }
  return arguments;
}

std::string error_in(const std::string& text) {
  const auto document = nlohmann::json::parse(text, nullptr, false);
  if (!document.is_object() || !document.contains("error") || !document["error"].is_string()) {
    return "no error: " + text;
  }
  return document["error"];
}

TEST(ErrorOutput, TableListsEveryCommandThatConnects) {
  for (const Command& command : all_commands()) {
    const bool connects = std::ranges::any_of(command.help.flags, [](const FlagDescription& flag) {
      return flag.text.name == "rpc-addr";
    });
    // render writes a file and has no -format flag.
    const bool has_rpc_output = connects && command.name != "render" && command.name != "agent";
    EXPECT_EQ(has_rpc_output, rpc_commands().contains(std::string(command.name))) << command.name;
  }
}

class RpcCommands : public testing::TestWithParam<std::string> {};

// Returns the standard error of a command that must fail without other output.
std::string failure_of(const std::string& command, const ArgumentList& arguments) {
  const SubcommandResult result = run_subcommand(command, arguments);
  EXPECT_EQ(result.status, 1);
  EXPECT_EQ(result.out, "");
  return result.err;
}

TEST_P(RpcCommands, PrintConnectionErrorToStderrExceptAsSerf) {
  const std::string error = failure_of(GetParam(), connect_arguments(GetParam(), {}));
  EXPECT_TRUE(error.starts_with("Error connecting to starling agent: ")) << error;
  const SubcommandResult serf = run_subcommand(GetParam(), connect_arguments(GetParam(), {}), true);
  const std::string of_serf =
      " event force-leave info join keys leave members monitor query reachability rtt tags ";
  EXPECT_EQ(of_serf.contains(' ' + GetParam() + ' ') ? serf.out : serf.err, error);
}

TEST_P(RpcCommands, ApplyOrRefuseAFlagInEveryPosition) {
  const ArgumentList plain = connect_arguments(GetParam(), {});
  for (std::ptrdiff_t position = 0; position <= std::ssize(plain); ++position) {
    const auto with = [&](const ArgumentList& flags) {
      ArgumentList arguments = plain;
      arguments.insert(arguments.begin() + position, flags.begin(), flags.end());
      return failure_of(GetParam(), arguments);
    };
    EXPECT_TRUE(error_in(with({"-format", "json"})).starts_with("Error connecting"));
    EXPECT_EQ(with({"-format=yaml"}), "Invalid output format \"yaml\"\n");
    EXPECT_TRUE(
        with({"-nonsense"}).starts_with("flag provided but not defined: -nonsense\nUsage: "));
    EXPECT_EQ(error_in(with({"-nonsense", "-format=json"})),
              "flag provided but not defined: -nonsense");
  }
}

TEST_P(RpcCommands, RefuseSurplusArguments) {
  if (GetParam() == "join") return;  // takes any number
  EXPECT_TRUE(
      failure_of(GetParam(), connect_arguments(GetParam(), {"a", "b", "c"})).contains("Usage: "));
}

TEST_P(RpcCommands, RefuseMissingArguments) {
  if (rpc_commands().at(GetParam()).empty() && required_flags(GetParam()).empty()) return;
  if (GetParam() == "top") return;  // -count is optional
  EXPECT_TRUE(failure_of(GetParam(), {}).contains("Usage: starling " + GetParam()));
  EXPECT_FALSE(error_in(failure_of(GetParam(), {"-format=json"})).starts_with("no error"));
}

std::string test_name_of(const std::string& name) {
  std::string out;
  for (const char c : name) out += c == '-' ? '_' : c;
  return out;
}
std::vector<std::string> names() {
  std::vector<std::string> all;
  for (const auto& [name, arguments] : rpc_commands()) all.push_back(name);
  return all;
}
INSTANTIATE_TEST_SUITE_P(All, RpcCommands, testing::ValuesIn(names()),
                         [](const auto& name) { return test_name_of(name.param); });

TEST(ErrorOutput, FlagAfterEventNameIsThePayloadAsSerf) {
  const ArgumentList arguments{"-rpc-addr=127.0.0.1:1", "deploy", "-nonsense"};
  EXPECT_TRUE(run_subcommand("event", arguments, true).out.starts_with("Error connecting"));
}

}  // namespace
}  // namespace starling::agent::cli
