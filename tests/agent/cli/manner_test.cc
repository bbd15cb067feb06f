// Tests how every command reports errors: by default (as Serf does), with -strict, and in JSON.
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

SubcommandResult run_subcommand(const std::string& command, ArgumentList arguments) {
  arguments.insert(arguments.begin(), command);
  std::ostringstream out, err;
  Console console{.out = out, .err = err};
  const int status = run(arguments, console);
  return {status, out.str(), err.str()};
}

// The commands that connect to an agent, each with the positional arguments that it requires.
const std::map<std::string, ArgumentList>& rpc_commands() {
  static const std::map<std::string, ArgumentList> all{
      {"bench", {}},          {"event", {"deploy"}}, {"explain", {"x"}},    {"follow", {}},
      {"force-leave", {"x"}}, {"host", {"x"}},       {"hosted", {}},        {"info", {}},
      {"join", {"x"}},        {"keys", {}},          {"kv", {"list"}},      {"leave", {}},
      {"members", {}},        {"monitor", {}},       {"query", {"uptime"}}, {"reachability", {}},
      {"rtt", {"x"}},         {"tags", {}},          {"top", {}},           {"topics", {}},
      {"trace", {}},          {"unhost", {"x"}},     {"check", {"x"}},      {"services", {}},
      {"cells", {}},          {"status", {}},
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

TEST(ErrorOutput, TableListsEveryCommandWithStrictFlag) {
  for (const Command& command : all_commands()) {
    const bool strict = std::ranges::any_of(
        command.help.flags, [](const FlagDescription& flag) { return flag.text.name == "strict"; });
    // render writes a file and has no -format flag.
    const bool has_rpc_output = strict && command.name != "render";
    EXPECT_EQ(has_rpc_output, rpc_commands().contains(std::string(command.name))) << command.name;
  }
}

class RpcCommands : public testing::TestWithParam<std::string> {};

TEST_P(RpcCommands, PrintConnectionErrorToStdoutByDefault) {
  const SubcommandResult plain = run_subcommand(GetParam(), connect_arguments(GetParam(), {}));
  EXPECT_EQ(plain.status, 1);
  EXPECT_TRUE(plain.out.starts_with("Error connecting to starling agent: ")) << plain.out;
  EXPECT_EQ(plain.err, "");
}

TEST_P(RpcCommands, PrintConnectionErrorToStderrWithStrict) {
  const SubcommandResult strict =
      run_subcommand(GetParam(), connect_arguments(GetParam(), {"-strict"}));
  EXPECT_EQ(strict.status, 1);
  EXPECT_EQ(strict.out, "");
  EXPECT_TRUE(strict.err.starts_with("Error connecting to starling agent: ")) << strict.err;
}

TEST_P(RpcCommands, PrintConnectionErrorAsJson) {
  const SubcommandResult json =
      run_subcommand(GetParam(), connect_arguments(GetParam(), {"-format=json"}));
  EXPECT_EQ(json.status, 1);
  EXPECT_TRUE(error_in(json.out).starts_with("Error connecting")) << json.out;
  EXPECT_EQ(json.err, "");
  const SubcommandResult strict =
      run_subcommand(GetParam(), connect_arguments(GetParam(), {"-strict", "-format", "json"}));
  EXPECT_EQ(strict.status, 1);
  EXPECT_EQ(strict.out, "");
  EXPECT_TRUE(error_in(strict.err).starts_with("Error connecting")) << strict.err;
}

TEST_P(RpcCommands, RejectUnknownFlagInEveryMode) {
  const SubcommandResult plain = run_subcommand(GetParam(), {"-nonsense"});
  EXPECT_EQ(plain.status, 1);
  EXPECT_EQ(plain.err, "flag provided but not defined: -nonsense\n");
  EXPECT_TRUE(plain.out.starts_with("Usage: starling " + GetParam())) << plain.out;
  for (const ArgumentList& arguments :
       {ArgumentList{"-strict", "-nonsense"}, ArgumentList{"-nonsense", "-strict"}}) {
    const SubcommandResult strict = run_subcommand(GetParam(), arguments);
    EXPECT_EQ(strict.status, 1);
    EXPECT_EQ(strict.out, "");
    EXPECT_TRUE(strict.err.starts_with("flag provided but not defined: -nonsense\nUsage: "));
  }
  for (const ArgumentList& arguments :
       {ArgumentList{"-format=json", "-nonsense"}, ArgumentList{"-nonsense", "-format=json"}}) {
    const SubcommandResult json = run_subcommand(GetParam(), arguments);
    EXPECT_EQ(json.status, 1);
    EXPECT_EQ(error_in(json.out), "flag provided but not defined: -nonsense");
    EXPECT_EQ(json.err, "");
  }
}

TEST_P(RpcCommands, RejectUnknownFormat) {
  // As in Serf, these commands connect to the agent before they check the format.
  const ArgumentList connect_first{"hosted", "info", "members", "query"};
  if (std::ranges::find(connect_first, GetParam()) != connect_first.end()) return;
  const SubcommandResult plain =
      run_subcommand(GetParam(), connect_arguments(GetParam(), {"-format=yaml"}));
  EXPECT_EQ(plain.status, 1);
  EXPECT_NE(plain.out.find("nvalid output format \"yaml\""), std::string::npos) << plain.out;
  const SubcommandResult strict =
      run_subcommand(GetParam(), connect_arguments(GetParam(), {"-strict", "-format=yaml"}));
  EXPECT_EQ(strict.out, "");
  EXPECT_NE(strict.err.find("nvalid output format \"yaml\""), std::string::npos) << strict.err;
}

TEST_P(RpcCommands, RejectMissingArgumentsInEveryMode) {
  // no required arguments
  if (rpc_commands().at(GetParam()).empty() && required_flags(GetParam()).empty()) return;
  if (GetParam() == "top") return;  // -count is optional
  const SubcommandResult plain = run_subcommand(GetParam(), {});
  EXPECT_EQ(plain.status, 1);
  EXPECT_NE(plain.out.find("Usage: starling " + GetParam()), std::string::npos) << plain.out;
  EXPECT_EQ(plain.err, "");
  const SubcommandResult strict = run_subcommand(GetParam(), {"-strict"});
  EXPECT_EQ(strict.status, 1);
  EXPECT_EQ(strict.out, "");
  EXPECT_EQ(strict.err, plain.out);
  const SubcommandResult json = run_subcommand(GetParam(), {"-format=json"});
  EXPECT_EQ(json.status, 1);
  EXPECT_FALSE(error_in(json.out).starts_with("no error")) << json.out;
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

TEST(ErrorOutput, FlagAfterEventNameIsThePayload) {
  const SubcommandResult plain =
      run_subcommand("event", {"-rpc-addr=127.0.0.1:1", "deploy", "-strict"});
  EXPECT_TRUE(plain.err.starts_with("Warning: \"-strict\" is the payload.")) << plain.err;
  EXPECT_TRUE(plain.out.starts_with("Error connecting")) << plain.out;
}

}  // namespace
}  // namespace starling::agent::cli
