#include "node/fleet/roll_call.h"

#include "tests/node/fleet/fixture.h"

namespace starling::fleet {
namespace {

TEST_F(FleetTest, OnlyRunningAgentsOfTheNamedCellAreAtARollCall) {
  std::vector<std::vector<Endpoint>> results;
  const RollCall open(cluster.fleet_node(5).roll_calls,
                      {.cell = "cell-3",
                       .agents = {address_of(25), address_of(35), address_of(36)},
                       .enough = 2,
                       .done = [&](const auto& present) { results.push_back(present); }});
  cluster.power_off(36);
  run_for(5s);
  ASSERT_EQ(results.size(), 1u);
  EXPECT_TRUE(results[0] == std::vector{address_of(35)});
}

}  // namespace
}  // namespace starling::fleet
