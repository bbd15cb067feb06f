#include "tests/agent/cli/replay.h"

namespace starling::agent::cli {
namespace {

TEST(ForceLeaveCommand, MatchesSerfRecording) {
  expect_as_recorded("cli:forceleave_unknown", force_leave_command());
}

TEST(ForceLeaveCommand, RequiresExactlyOneName) {
  const Outcome outcome = run_command(force_leave_command(), {"a", "b"});
  EXPECT_EQ(outcome.status, 1);
  EXPECT_TRUE(outcome.err.starts_with("A node name must be specified to force leave.\nUsage: "));
}

// Runs force-leave against a server that responds to the handshake, the member list request
// and the force-leave request.
Outcome force_leave_strict(const std::string& name, const std::vector<std::string>& members) {
  std::string bytes;
  append(bytes, ResponseHeader{.error = "", .sequence = 1});
  append(bytes, ResponseHeader{.error = "", .sequence = 2});
  append_members_header(bytes, members.size());
  const std::string no_tags(1, '\x80');
  for (const std::string& member : members)
    append(bytes, MemberView{.name = member, .tags = no_tags});
  append(bytes, ResponseHeader{.error = "", .sequence = 3});
  OneShotServer server(bytes, SIZE_MAX);
  return run_command(force_leave_command(), {"-rpc-addr=" + server.address(), name});
}

TEST(ForceLeaveCommand, StrictRejectsUnknownMember) {
  const Outcome unknown = force_leave_strict("x", {});
  EXPECT_EQ(unknown.status, 1);
  EXPECT_EQ(unknown.out, "");
  EXPECT_EQ(unknown.err, "Error force leaving: unknown member \"x\"\n");
  const Outcome known = force_leave_strict("x", {"x"});
  EXPECT_EQ(known.status, 0);
  EXPECT_EQ(known.err, "");
}

TEST(ForceLeaveCommand, StrictErrorsGoToStderr) {
  const Outcome outcome = run_command(force_leave_command(), {"-rpc-addr=127.0.0.1:1", "x"});
  EXPECT_EQ(outcome.status, 1);
  EXPECT_EQ(outcome.out, "");
  EXPECT_TRUE(outcome.err.starts_with("Error connecting to starling agent: "));
}

}  // namespace
}  // namespace starling::agent::cli
