#include "tests/node/fleet/fixture.h"
#include "tests/node/fleet/whole_fleet.h"

namespace starling::fleet {
namespace {

struct FleetMajorityTest : FleetTest {
  bool serves(std::size_t observer, std::size_t subject) {
    View& view = cluster.fleet_node(observer).view;
    const auto row = view.members().row_of(layout.name_of(subject));
    return row && (status_at(observer, subject) == MemberStatus::alive || view.retains(*row));
  }
  // Cuts `side` off. Its observers must report the subjects as failed, and never stop serving them.
  void expect_retention(const std::set<std::size_t>& side, std::vector<std::size_t> observers,
                        std::vector<std::size_t> subjects) {
    const auto drops = [&] {
      for (const std::size_t observer : observers) {
        if (!std::ranges::all_of(subjects, [&](auto subject) { return serves(observer, subject); }))
          return true;
      }
      return false;
    };
    cut([side](std::size_t one, std::size_t other) {
      return side.contains(one) != side.contains(other);
    });
    EXPECT_FALSE(within(3min, drops));
    for (const std::size_t observer : observers) {
      EXPECT_TRUE(cluster.fleet_node(observer).view.stale());
      for (const std::size_t subject : subjects)
        EXPECT_EQ(status_at(observer, subject), MemberStatus::failed) << observer << " " << subject;
    }
    cluster.world().links().heal_all();
    EXPECT_FALSE(within(2min, drops));
    EXPECT_TRUE(cluster.converged());
    for (const std::size_t observer : observers)
      EXPECT_FALSE(cluster.fleet_node(observer).view.stale());
  }
  // Returns the last agent of a cell that subscribers list.
  std::size_t instance_in(std::size_t cell) {
    std::size_t agent = 10 * cell + 9;
    while (!layout.has_service(agent)) --agent;
    EXPECT_GT(agent, 10 * cell + 1);
    return agent;
  }
  std::set<std::size_t> cell_without(std::size_t agent) {
    std::set<std::size_t> side;
    for (std::size_t each = 0; each < 10; ++each) side.insert(agent / 10 * 10 + each);
    side.erase(agent);
    return side;
  }
};

TEST_F(FleetMajorityTest, DirectoryThatIsCutOffWithMostOfAnotherCellRetainsTheRest) {
  std::set<std::size_t> side = cell_without(instance_in(3));
  side.insert({0, 1});
  expect_retention(side, {0, 1}, {instance_in(3), instance_in(0)});
}

TEST_F(FleetMajorityTest, DirectoryThatIsCutOffWithMostOfItsCellRetainsTheRest) {
  expect_retention(cell_without(instance_in(0)), {0, 1}, {instance_in(0)});
}

TEST_F(FleetMajorityTest, SubscriberThatIsCutOffWithMostOfItsCellRetainsTheRest) {
  std::set<std::size_t> side = cell_without(instance_in(0));
  side.erase(0);
  expect_retention(side, {1}, {instance_in(0)});
}

TEST_F(FleetMajorityTest, FailureBesideAMajorityIsDroppedAtOnceAndNothingIsStale) {
  const std::size_t victim = instance_in(0);
  cluster.power_off(victim);
  const auto all_of = [](const auto& test) {
    return std::ranges::all_of(std::array{0, 1, 10, 11}, test);
  };
  ASSERT_TRUE(cluster.await(1s, 100us, [&] {
    EXPECT_TRUE(all_of([&](int agent) { return !cluster.fleet_node(agent).view.stale(); }));
    return all_of([&](int agent) { return !serves(agent, victim); });
  }));
}

TEST_F(FleetMajorityTest, SubscriberNeedsNoDirectoryToDropAFailureOfItsCell) {
  for (const std::size_t directory : {0, 10, 20}) cluster.power_off(directory);
  run_for(1min);
  cluster.power_off(instance_in(0));
  EXPECT_TRUE(within(1500ms, [&] { return !serves(1, instance_in(0)); }));
}

TEST_F(FleetMajorityTest, SubscriberReleasesADeadMemberAlthoughAllDirectoriesHaveFailedSince) {
  cut([](std::size_t one, std::size_t other) { return one < 10 && other >= 10; });
  cluster.power_off(instance_in(0));
  run_for(1min);
  ASSERT_TRUE(serves(1, instance_in(0)));
  for (const std::size_t directory : {0, 10, 20}) cluster.power_off(directory);
  cluster.world().links().heal_all();
  EXPECT_TRUE(within(View::recovery_time, [&] { return !serves(1, instance_in(0)); }));
}

TEST_F(FleetMajorityTest, DeadMemberIsDroppedAfterContactReturnsOrAfterTheMinorityTime) {
  for (const std::size_t victim : {instance_in(0), std::size_t{1}}) {
    const bool heals = victim != 1;
    cut([](std::size_t one, std::size_t other) { return one < 10 && other >= 10; });
    cluster.power_off(victim);
    run_for(3min);
    EXPECT_TRUE(serves(0, victim));
    if (heals) cluster.world().links().heal_all();
    EXPECT_TRUE(within(heals ? View::recovery_time + 5s : View::minority_time,
                       [&] { return !serves(0, victim) && (!heals || !serves(1, victim)); }));
    run_for(1min);
  }
}

TEST_F(WholeFleetTest, OnlyAMajorityOfTheFleetConfirmsTheFailuresOfACell) {
  struct Case {
    const char* cells;
    std::size_t side;
  };
  for (const Case& each : {Case{"Aaaaaaaa", 1}, Case{"Aaaaaaaa", 3}, Case{"AaaaaBbb", 1}}) {
    for (std::size_t machine = 0; machine < size; ++machine) cut_power(machine);
    world.links().heal_all();
    ASSERT_TRUE(form(each.cells));
    std::size_t confirmed = 0;
    const auto count = [&](std::uint32_t) { ++confirmed; };
    const auto directory = fleet_at(0).view.confirmed_failures.add(count);
    const auto subscriber = fleet_at(each.side - 1).view.confirmed_failures.add(count);
    cut_off(each.side);
    run_for(View::minority_time + 2min);
    EXPECT_EQ(confirmed, 0u) << each.cells << " " << each.side;
  }
}

TEST_F(WholeFleetTest, CutOffDirectoryDropsAMemberWhoseExitItHasSeen) {
  ASSERT_TRUE(form("AaaBbbbb"));
  cut_off(3);
  run_for(1min);
  // The other observer could report the exit first.
  block([](std::size_t one, std::size_t other) { return one == 1 && other == 2; });
  crash(2);
  ASSERT_TRUE(within(1s, [&] { return status_at(0, 2) == MemberStatus::failed; }));
  EXPECT_FALSE(retains(0, 2));
}

// The last machine hosts more members than the fleet has machines.
struct GatewayCellTest : WholeFleetTest {
  static constexpr std::size_t devices = 40;
  GatewayCellTest()
      : WholeFleetTest(sim::WorldOptions{.nodes = size,
                                         .backbones = true,
                                         .hosted_members = devices,
                                         .stats_interval = {},
                                         .checked = false}) {
    for (std::size_t device = 0; device < devices; ++device)
      world.hosted_members().move(world.hosted_members().member(device), sim::node_id(size - 1));
  }
};

TEST_F(GatewayCellTest, HostedMembersHaveNoVotes) {
  ASSERT_TRUE(form("AaaBbCcc"));
  ASSERT_EQ(host(0)->members().living(), size + devices);
  cut_off(5);
  run_for(30s);
  for (const std::size_t majority : {0, 1, 3}) {
    EXPECT_EQ(status_at(majority, 6), MemberStatus::failed);
    EXPECT_FALSE(retains(majority, 6)) << majority;
    EXPECT_FALSE(was_isolated(majority)) << majority;
  }
  for (const std::size_t minority : {5, 6}) {
    EXPECT_TRUE(retains(minority, 1)) << minority;
    EXPECT_TRUE(was_isolated(minority)) << minority;
  }
}

}  // namespace
}  // namespace starling::fleet
