#include "node/fleet/view.h"

#include "tests/node/fleet/fixture.h"

namespace starling::fleet {
namespace {

TEST_F(FleetTest, SubscriberThatChangesDirectoriesReportsOnlyTheDifferences) {
  std::vector<std::string> changed;
  const auto handle = cluster.fleet_node(11).view.remote_changes.add(
      [&](const events::Member& row, MemberStatus) { changed.emplace_back(row.name); });
  cluster.power_off(10);
  set_tags(33, {});
  EXPECT_TRUE(within(20s, [&] { return status_at(11, 33) == MemberStatus::none; }));
  EXPECT_EQ(changed, std::vector{layout.name_of(33)});
}

TEST_F(FleetTest, NameInTwoCellsStaysAliveWhileEitherListsItAlive) {
  const auto report = [&](std::size_t cell, MemberStatus status) {
    for (std::size_t agent = 10 * cell; agent < 10 * cell + 10; ++agent)
      cluster.host(agent).mirror.apply({.status = status, .name = "moved"});
    run_for(100ms);
    return cluster.fleet_node(0).view.members().find("moved").value().status;
  };
  // The checker knows only the agents' names.
  for (std::size_t agent = 0; agent < 40; ++agent)
    cluster.fleet_node(agent).view.remote_changes = {};
  report(1, MemberStatus::alive);
  report(2, MemberStatus::alive);
  EXPECT_EQ(report(2, MemberStatus::failed), MemberStatus::alive);
  EXPECT_EQ(report(1, MemberStatus::failed), MemberStatus::failed);
}

TEST_F(FleetTest, LostCellIsUnreachableAndKeepsItsRows) {
  power_off_last_cell();
  run_for(3s);
  const View& view = cluster.fleet_node(0).view;
  EXPECT_EQ(view.unreachable_cells(), std::vector<std::string>{"cell-3"});
  EXPECT_TRUE(view.stale());
  EXPECT_EQ(status_at(0, 35), MemberStatus::alive);
  run_for(View::unreachable_after);
  EXPECT_EQ(status_at(0, 35), MemberStatus::unreachable);
  EXPECT_EQ(status_at(11, 33), MemberStatus::unreachable);
}

}  // namespace
}  // namespace starling::fleet
