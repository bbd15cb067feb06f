// The arguments of `starling inspect`. tests/interop/inspecting.py runs it against real clusters.
#include <sstream>

#include <gtest/gtest.h>

#include "agent/cli/command.h"

namespace starling::agent::cli {
namespace {

void expect_inspect_error(const std::vector<std::string>& arguments, std::string_view start) {
  std::ostringstream out, err;
  Console console{.out = out, .err = err};
  EXPECT_EQ(inspect_command().run(arguments, console), 1);
  EXPECT_EQ(out.str(), "");
  EXPECT_TRUE(err.str().starts_with(start)) << err.str();
}

TEST(InspectCommand, InvalidArgumentsAreNamed) {
  const std::string address = "127.0.0.1:1";
  expect_inspect_error({}, "At least one address");
  for (const std::string flag : {"-rate", "-views", "-timeout", "-interval"})
    expect_inspect_error({address, flag, "0"}, flag + " must");
  expect_inspect_error({"-label", std::string(256, 'x'), address}, "-label must");
  expect_inspect_error({"-encrypt=abcd", address}, "Invalid key in -encrypt");
  expect_inspect_error({"-encrypt=a", "-keyring-file=b", address}, "Set only one");
  expect_inspect_error({"-keyring-file=/missing", address}, "Failed to read keyring file");
  expect_inspect_error({"-http-addr=0.0.0.0:0", address}, "Error starting HTTP server");
}

TEST(InspectCommand, FollowExitsIfTheFirstRoundFails) {
  expect_inspect_error({"-format=json", "127.0.0.1:1", "-follow"},
                       R"({"error":"Error inspecting 127.0.0.1:1: connection refused)");
}

}  // namespace
}  // namespace starling::agent::cli
