#include "tests/agent/cli/replay.h"

namespace starling::agent::cli {
namespace {

TEST(CheckCommand, SendsFailureAndPrintsAgentError) {
  std::string responses, expected;
  append(responses, ResponseHeader{.error = "", .sequence = 1});
  append(responses, ResponseHeader{.error = "no TTL check", .sequence = 2});
  append(expected, RequestHeader{.command = "handshake", .sequence = 1});
  append(expected, HandshakeRequest{.version = 1});
  append(expected, RequestHeader{.command = "check-update", .sequence = 2});
  append(expected, CheckUpdateRequest{.id = "jobs", .status = "critical", .output = "full"});
  OneShotServer server(responses, expected.size());
  const Outcome outcome = run_command(
      check_command(), {"jobs", "-fail", "-output=full", "-rpc-addr=" + server.address()});
  EXPECT_EQ(server.received(), expected);
  EXPECT_EQ(outcome.err, "Error updating check: no TTL check\n");
  EXPECT_EQ(outcome.status, 1);
}

}  // namespace
}  // namespace starling::agent::cli
