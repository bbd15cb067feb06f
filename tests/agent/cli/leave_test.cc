#include "tests/agent/cli/replay.h"

namespace starling::agent::cli {
namespace {

TEST(LeaveCommand, MatchesSerfRecording) {
  expect_as_recorded("cli:leave_auth", leave_command());
  expect_as_recorded("cli:auth_none_leave", leave_command());
}

}  // namespace
}  // namespace starling::agent::cli
