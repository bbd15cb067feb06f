#include "node/fleet/missed_leaves.h"

#include "tests/node/fleet/whole_fleet.h"

namespace starling::fleet {
namespace {

TEST_F(WholeFleetTest, SurvivorLearnsThatItsCellHasLeftWhileItWasCutOff) {
  for (std::size_t survivor = 2; survivor < size; ++survivor) {
    SCOPED_TRACE(survivor);
    for (std::size_t machine = 0; machine < size; ++machine) cut_power(machine);
    ASSERT_TRUE(form("Aabbbbbb"));
    std::vector<std::size_t> peers;
    isolate(survivor);
    for (std::size_t machine = 2; machine < size; ++machine) {
      if (machine == survivor) continue;
      peers.push_back(machine);
      exit(machine);
    }
    const auto lists_all_as_left = [&](std::size_t observer) {
      return std::ranges::all_of(
          peers, [&](auto peer) { return status_at(observer, peer) == MemberStatus::left; });
    };
    world.links().heal_all();
    EXPECT_TRUE(within(20s, [&] { return lists_all_as_left(survivor); }));
    boot(0);
    EXPECT_FALSE(within(50s, [&] { return !lists_all_as_left(1); }));
    EXPECT_TRUE(lists_all_as_left(0));
    EXPECT_EQ(status_at(1, survivor), MemberStatus::alive);
  }
}

TEST_F(WholeFleetTest, DirectoryLearnsOfALeaveInAPartitionAlthoughTheBridgesHaveRestarted) {
  ASSERT_TRUE(form("Aabbbbbb"));
  std::vector<std::size_t> bridges, others;
  for (std::size_t machine = 2; machine < size; ++machine)
    (fleet_at(machine).topology.bridge_rank() ? bridges : others).push_back(machine);
  ordinary_seed = others.back();
  cut_off(2);
  run_for(30s);
  exit(others.front());
  for (const std::size_t bridge : bridges) {
    boot(bridge);
    run_for(20s);
  }
  world.links().heal_all();
  EXPECT_TRUE(within(2min, [&] { return status_at(0, others.back()) == MemberStatus::alive; }));
  run_for(10s);
  for (const std::size_t observer : {0, 1})
    EXPECT_EQ(status_at(observer, others.front()), MemberStatus::left);
}

}  // namespace
}  // namespace starling::fleet
