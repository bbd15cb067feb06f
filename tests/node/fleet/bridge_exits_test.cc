#include "node/fleet/bridge_exits.h"

#include "tests/node/node_cluster.h"

namespace starling::fleet {
namespace {

using namespace std::chrono_literals;

TEST(BridgeExits, MinorityRetainsCellsBehindAFirewallButNotThoseThatHaveExited) {
  for (const bool exits : {true, false}) {
    node::NodeCluster cluster;
    for (std::size_t machine = 0; machine < cluster.size; ++machine) {
      cluster.start(machine, {.options = {.retry_join = {"n000"}},
                              .cell = FleetOptions{.cell = std::to_string(machine / 2),
                                                   .directory = machine == 0}});
    }
    cluster.run_for(1min);
    for (std::size_t machine = 2; exits && machine < cluster.size; ++machine)
      cluster.crash(machine);
    cluster.world.links().add_rule(
        1, {.action = [&](sim::NodeId from, sim::NodeId to, sim::LinkProtocol) {
          const bool crosses =
              (index_of(from) % cluster.size < 2) != (index_of(to) % cluster.size < 2);
          return crosses && !exits ? sim::LinkAction::reject : sim::LinkAction::pass;
        }});
    cluster.run_for(exits ? 15s : 2min);
    View& view = cluster.host(0)->cell->fleet.view;
    EXPECT_EQ(view.members().living(), 2U);
    for (const char* name : {"n002", "n004", "n006"})
      EXPECT_EQ(view.retains(view.members().row_of(name).value()), !exits) << name;
  }
}

}  // namespace
}  // namespace starling::fleet
