#include "node/fleet/cell_majority.h"

#include "tests/node/fleet/fixture.h"

namespace starling::fleet {
namespace {

TEST_F(FleetTest, BridgeThatIsCutOffFromItsCellExportsNoFailure) {
  for (const std::size_t bridge : in_last_cell(sim::FleetRole::bridge)) {
    const auto handle =
        cluster.fleet_node(0).view.remote_changes.add([&](const events::Member& row, MemberStatus) {
          EXPECT_EQ(row.name, layout.name_of(bridge));
        });
    cut([=](std::size_t one, std::size_t other) {
      return one == bridge && other >= 30 && other != one;
    });
    run_for(50s);
    EXPECT_TRUE(cluster.fleet_node(bridge).majority.yields());
    EXPECT_EQ(status_at(0, bridge), MemberStatus::failed);
    cluster.world().links().heal_all();
    ASSERT_TRUE(within(1min, [&] {
      return cluster.converged() && !cluster.fleet_node(bridge).majority.yields();
    }));
  }
}

}  // namespace
}  // namespace starling::fleet
