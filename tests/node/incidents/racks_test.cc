#include "node/incidents/racks.h"

#include "tests/node/incidents/site.h"

namespace starling::incidents {
namespace {

TEST(Racks, RackThatSpansCellsIsJudgedByAllOfItsHosts) {
  node::NodeCluster cluster;
  for (std::size_t machine = 0; machine < cluster.size; ++machine) {
    node::NodeSetup setup{
        .options = {.detect = "1s", .retry_join = {"n000"}},
        .cell = fleet::FleetOptions{.cell = machine < 5 ? "a" : "b", .directory = machine == 0}};
    if (machine >= 3 && machine <= 5) setup.options.tags = {{"rack", "r"}};
    cluster.start(machine, setup);
  }
  cluster.run_for(30s);
  const auto expect_everywhere = [&](const Titles& expected) {
    cluster.run_for(3s);
    for (const sim::NodeId node : cluster.world.running_nodes()) {
      Titles open;
      cluster.world.host(node)->node.report_incidents(
          [&](const Report& report) { open = titles_of(report.open); });
      cluster.run_for(3s);
      EXPECT_EQ(open, expected) << index_of(node);
    }
  };
  cluster.cut_power(3);
  cluster.cut_power(4);
  expect_everywhere({"host-down n003", "host-down n004"});
  cluster.cut_power(5);
  expect_everywhere({"rack-down r"});
  EXPECT_EQ(cluster.host(0)->node.incident_list.report().open.at(0).affected, 3u);
}

}  // namespace
}  // namespace starling::incidents
