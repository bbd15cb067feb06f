#include "node/fleet/cell_list.h"

#include "tests/node/fleet/fixture.h"

namespace starling::fleet {
namespace {

TEST_F(FleetTest, OrdinaryAgentListsTheCellsWithTheirSizes) {
  cluster.isolate(1);
  run_for(3s);
  std::string listed;
  cluster.fleet_node(in_last_cell(sim::FleetRole::ordinary).front())
      .cells.fetch([&](const CellList::Result& cells) {
        for (const CellInfo& cell : cells.value())
          listed +=
              member::format_text("{}:{}/{} ", cell.name, cell.bridges.size(), cell.summary.alive);
      });
  run_for(1s);
  EXPECT_EQ(listed, "cell-0:3/10 cell-1:0/10 cell-2:3/10 cell-3:3/10 ");
}

}  // namespace
}  // namespace starling::fleet
