#include "tests/agent/cli/replay.h"

namespace starling::agent::cli {
namespace {

Outcome run_cells_against(const CellsResponse& list, const std::string& error = "") {
  std::string bytes;
  append(bytes, ResponseHeader{.error = "", .sequence = 1});
  append(bytes, ResponseHeader{.error = error, .sequence = 2});
  append(bytes, list);
  OneShotServer server(bytes, SIZE_MAX);
  return run_command(cells_command(), {"-rpc-addr=" + server.address()});
}

TEST(CellsCommand, MarksOwnAndUnreachableCells) {
  EXPECT_EQ(run_cells_against({"a", {{"a", "eu", 10, 1, 2}, {"b", "", 900, 0, 0}}}).out,
            "Cell  Zone  Status       Alive  Failed  Bridges\n"
            "a     eu    reachable    10     1       2        (this agent)\n"
            "b     -     unreachable  -      0       0\n"
            "\n"
            "2 cells (1 unreachable): 10 alive, 1 failed, 900 unreachable\n");
}

TEST(CellsCommand, FailsWithAgentError) {
  const Outcome outcome = run_cells_against({}, "no bridge");
  EXPECT_EQ(outcome.err, "Error listing cells: no bridge\n");
  EXPECT_EQ(outcome.status, 1);
}

}  // namespace
}  // namespace starling::agent::cli
