#include "tests/agent/cli/replay.h"

namespace starling::agent::cli {
namespace {

std::string handshake_response() {
  std::string responses;
  append(responses, ResponseHeader{.error = "", .sequence = 1});
  return responses;
}

TEST(HostCommand, SendsNameTagsAndAddress) {
  for (const std::ptrdiff_t position : {0, 2, 5}) {
    std::string responses = handshake_response();
    append(responses, ResponseHeader{.error = "", .sequence = 2});
    std::string expected;
    append(expected, RequestHeader{.command = "handshake", .sequence = 1});
    append(expected, HandshakeRequest{.version = 1});
    append(expected, RequestHeader{.command = "host-member", .sequence = 2});
    append(expected,
           HostMemberRequest{
               .name = "gw", .tags = {{"a", "1"}, {"b", "2=3"}}, .advertise = "10.0.0.1:5"});
    OneShotServer server(responses, expected.size());
    std::vector<std::string> arguments{"-tag",       "a=1",        "-tag=b=2=3",
                                       "-advertise", "10.0.0.1:5", "-rpc-addr=" + server.address()};
    arguments.insert(arguments.begin() + position, "gw");
    const Outcome outcome = run_command(host_command(), arguments);
    EXPECT_EQ(outcome.out, "Hosting gw\n");
    EXPECT_EQ(outcome.status, 0);
    EXPECT_EQ(server.received(), expected);
  }
}

TEST(HostCommand, SendsProcessId) {
  std::string responses = handshake_response(), expected;
  append(responses, ResponseHeader{.error = "", .sequence = 2});
  append(expected, RequestHeader{.command = "handshake", .sequence = 1});
  append(expected, HandshakeRequest{.version = 1});
  append(expected, RequestHeader{.command = "host-member", .sequence = 2});
  append(expected, HostMemberRequest{.name = "web", .tags = {}, .advertise = "", .pid = 4711});
  OneShotServer server(responses, expected.size());
  const Outcome outcome =
      run_command(host_command(), {"web", "-pid", "4711", "-rpc-addr=" + server.address()});
  EXPECT_EQ(outcome.out, "Hosting web\n");
  EXPECT_EQ(server.received(), expected);
  for (const char* const pid : {"0", "-5"}) {
    EXPECT_EQ(run_command(host_command(), {"web", "-pid", pid}).err,
              "Error: -pid must be a positive process ID\n");
  }
}

TEST(HostCommand, PrintsAgentError) {
  std::string responses = handshake_response();
  append(responses, ResponseHeader{.error = "member is already hosted", .sequence = 2});
  OneShotServer server(responses, 1);
  const Outcome outcome = run_command(host_command(), {"gw", "-rpc-addr=" + server.address()});
  EXPECT_EQ(outcome.err, "Error hosting gw: member is already hosted\n");
  EXPECT_EQ(outcome.status, 1);
}

TEST(HostCommand, RejectsInvalidArguments) {
  for (const std::vector<std::string>& arguments :
       std::vector<std::vector<std::string>>{{}, {"a", "b"}, {"a", "-tag", "x=y", "b"}}) {
    const Outcome outcome = run_command(host_command(), arguments);
    EXPECT_EQ(outcome.status, 1);
    EXPECT_TRUE(outcome.err.starts_with("A name must be specified to host.\nUsage: "));
  }
  EXPECT_EQ(run_command(host_command(), {"a", "-tag", "x"}).err, "Error: Invalid tag: 'x'\n");
}

}  // namespace
}  // namespace starling::agent::cli
