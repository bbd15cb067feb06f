#include "fleet/view.h"

#include "tests/fleet/fixture.h"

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
  const auto command = [&](std::size_t agent, const commands::Any& what) {
    cluster.host(agent).member().commands().send(what, {});
    run_for(2s);
    return cluster.fleet_node(0).view.members().find("moved").value().status;
  };
  // The checker knows only the agents' names.
  for (std::size_t agent = 0; agent < 40; ++agent) {
    cluster.host(agent).event_hook = nullptr;
    cluster.fleet_node(agent).view.remote_changes = {};
  }
  for (const std::size_t agent : {15u, 25u})
    command(agent, commands::Host{address_of(agent), "moved", {}});
  EXPECT_EQ(command(25, commands::Fail{"moved"}), MemberStatus::alive);
  EXPECT_EQ(command(15, commands::Fail{"moved"}), MemberStatus::failed);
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
