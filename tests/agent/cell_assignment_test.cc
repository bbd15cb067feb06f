#include "node/cell_assignment.h"

#include <fstream>

#include "tests/agent/running_agent.h"
#include "tests/support/temporary_directory.h"

namespace starling::agent {
namespace {

TEST(CellAssignment, SnapshotKeepsTheCellUnlessTheZoneHasChanged) {
  const test::TemporaryDirectory directory;
  const std::string path = std::string(directory.path()) + "/snapshot";
  for (const auto& [zone, cell] : Tags{{"east", "east-7"}, {"west", "west-1"}}) {
    std::ofstream(path) << node::cell_prefix << "east-7\n";
    RunningAgent agent("a", {"-cell", "auto", "-zone", zone, "-snapshot", path});
    EXPECT_EQ(agent.connect().value().stats().value()["tags"]["cell"], cell);
  }
}

}  // namespace
}  // namespace starling::agent
