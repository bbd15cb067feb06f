#include "node/fleet/node.h"

#include "tests/node/fleet/fixture.h"

namespace starling::fleet {
namespace {

class FleetNode : public testing::TestWithParam<std::uint64_t> {};

std::map<std::string, std::string> rows_of(member::MembersMirror& mirror) {
  std::map<std::string, std::string> rows;
  member::MembersMirror::Walk walk;
  mirror.visit_more(walk, SIZE_MAX, [&](const member::MemberView& row) {
    rows[std::string(row.name)] = encode_row(row);
  });
  return rows;
}

TEST_P(FleetNode, BridgeRestartsAndAPartitionLoseNoEventAndNoRow) {
  const sim::FleetLayout layout{.cells = 4, .cell_size = 12, .compress = false};
  sim::FleetCluster cluster(layout, GetParam());
  ASSERT_TRUE(cluster.form());
  sim::World& world = cluster.world();
  world.run_until(world.now() + 3s);
  world.network().conditions().loss = 0.02;

  // Only agents that never restart send and record events.
  std::vector<std::size_t> stable, victims;
  using Histories = std::map<std::string, std::string>;  // by sender
  Histories sent;
  std::map<std::size_t, Histories> delivered;
  for (std::size_t agent = 0; agent < layout.agents(); ++agent) {
    (cluster.fleet_node(agent).topology.backbone() ? victims : stable).push_back(agent);
    cluster.host(agent).event_hook = [&, agent](const Event& event) {
      if (const auto* user = event.as<events::User>())
        delivered[agent][std::string(user->name)] += as_text(user->payload);
    };
  }
  Rng random(GetParam());
  for (int step = 0; step < 200; ++step) {
    const std::size_t sender = stable[random.next() % stable.size()];
    const std::string name = std::to_string(sender), payload = std::to_string(step) + " ";
    sim::send_fleet_event(cluster.host(sender).member(), name, payload);
    sent[name] += payload;
    world.run_until(world.now() + 1ms * random.below(6));
    const std::size_t victim = victims[random.next() % victims.size()];
    if (step % 4 == 0) cluster.running(victim) ? cluster.power_off(victim) : cluster.start(victim);
    if (step == 50) cluster.isolate(1);
    if (step == 120) world.links().heal_all();
    world.run_until(world.now() + 100ms);
  }
  for (const std::size_t victim : victims) {
    if (!cluster.running(victim)) cluster.start(victim);
  }
  world.run_until(world.now() + 20s);
  ASSERT_TRUE(cluster.await(60s, 1s, [&] { return cluster.converged(); }));

  for (const std::size_t agent : stable) {
    for (const auto& [name, history] : sent)
      ASSERT_EQ(delivered[agent][name], history) << name << " at " << agent;
  }
  std::map<std::string, std::string> all;
  for (std::size_t cell = 0; cell < layout.cells; ++cell)
    all.merge(rows_of(cluster.host(layout.first_of(cell) + 1).mirror));
  EXPECT_TRUE(rows_of(cluster.fleet_node(0).view.members()) == all);
}

// Seed 36 needs the request for a missing event.
INSTANTIATE_TEST_SUITE_P(Seeds, FleetNode, testing::Values(1, 2, 36));

}  // namespace
}  // namespace starling::fleet
