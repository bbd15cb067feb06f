#include "node/fleet/late_failures.h"

#include "tests/node/fleet/fixture.h"

namespace starling::fleet {
namespace {

// Agent 1 subscribes to agents 13 and 23, which share its side of a partition.
struct LateFailuresTest : FleetTest {
  void partition_for(Duration time) {
    const std::set<std::size_t> side{1, 13, 23};
    cut([=](auto one, auto other) { return side.contains(one) && !side.contains(other); });
    run_for(time);
  }
  member::CallbackHandle record_failures() {
    return cluster.fleet_node(1).view.remote_changes.add([this](const events::Member& row, auto) {
      if (row.change == MemberEventKind::failed) failures.emplace_back(row.name);
    });
  }
  std::vector<std::string> failures;
};

TEST_F(LateFailuresTest, MembersOfTheOwnSideDoNotFailWhenAPartitionHeals) {
  const member::CallbackHandle recording = record_failures();
  for (const Duration time : {3s, 5s, 8s, 20s}) {
    partition_for(time);
    ASSERT_EQ(status_at(0, 13), MemberStatus::failed);
    cluster.world().links().heal_all();
    run_for(2min);
    EXPECT_EQ(std::exchange(failures, {}), std::vector<std::string>()) << time / 1s;
  }
}

TEST_F(LateFailuresTest, SilentMemberFailsSoonAfterThePartition) {
  partition_for(8s);
  cluster.power_off(13);
  cluster.world().links().heal_all();
  EXPECT_TRUE(within(4s, [&] { return status_at(1, 13) == MemberStatus::failed; }));
}

TEST_F(LateFailuresTest, MemberThatReachesOnlyTheSubscriberFailsAfterTheHoldTime) {
  partition_for(8s);
  cluster.world().links().heal_all();
  cut([](auto one, auto other) { return one == 13 && other != 1; });
  const auto has_failed = [&] { return status_at(1, 13) == MemberStatus::failed; };
  EXPECT_FALSE(within(LateFailures::hold_time, has_failed));
  EXPECT_TRUE(within(5s, has_failed));
}

TEST_F(LateFailuresTest, RowsBeyondTheLimitAreNotHeld) {
  std::size_t released = 0;
  LateFailures late(cluster.host(5).member().context(), cluster.fleet_node(5).roll_calls,
                    [&](const FeedRow&) { ++released; });
  for (std::size_t i = 0; i <= LateFailures::rows_max; ++i) {
    const std::string name = std::to_string(i);
    const FeedRow row{{.name = name,
                       .endpoint = {IpAddress::v4(10, 250, 0, 1), 7946},
                       .status = MemberStatus::failed,
                       .tags = "\x80"}};
    ASSERT_EQ(late.hold(row), i < LateFailures::rows_max);
  }
  run_for(2s);
  EXPECT_EQ(released, LateFailures::rows_max);
}

}  // namespace
}  // namespace starling::fleet
