#include "agent/cli/command.h"

#include <cstdlib>
#include <sstream>

#include <gtest/gtest.h>

namespace starling::agent::cli {
namespace {

TEST(RpcFlags, DefaultsComeFromEnvironment) {
  unsetenv("SERF_RPC_ADDR");
  unsetenv("SERF_RPC_AUTH");
  EXPECT_EQ(RpcFlags().address, "");
  EXPECT_EQ(RpcFlags().token, "");
  setenv("SERF_RPC_ADDR", "127.0.0.1:1", 1);
  setenv("SERF_RPC_AUTH", "secret", 1);
  EXPECT_EQ(RpcFlags().address, "127.0.0.1:1");
  EXPECT_EQ(RpcFlags().token, "secret");
  unsetenv("SERF_RPC_ADDR");
  unsetenv("SERF_RPC_AUTH");
}

TEST(ParseFlags, PrintsErrorToStderrAndHelpToStdoutAsSerf) {
  std::ostringstream out;
  std::ostringstream err;
  Console console{.out = out, .err = err, .as_serf = true};
  FlagSet flags;
  const std::vector<std::string> arguments{"-x"};
  EXPECT_EQ(parse_flags(flags, arguments, {.text = "the help"}, console).error(), 1);
  EXPECT_EQ(err.str(), "flag provided but not defined: -x\n");
  EXPECT_EQ(out.str(), "the help\n");
}

TEST(UsageError, PrintsMessageThenHelpAsSerf) {
  std::ostringstream out;
  Console console{.out = out, .err = out, .as_serf = true};
  EXPECT_EQ(refuse("No name.", {.text = "the help"}, console), 1);
  EXPECT_EQ(out.str(), "No name.\n\nthe help\n");
}

TEST(PrintJson, EscapesTerminalControlCharacters) {
  std::ostringstream out;
  print_json(out, {{"a",
                    "\xc2\x9b"
                    "2J\x7f\x1b\u202e ü"}});
  EXPECT_EQ(out.str(), "{\"a\":\"\\u009b2J\\u007f\\u001b\\u202e ü\"}\n");
}

}  // namespace
}  // namespace starling::agent::cli
