#include "sim/scenarios/fleet/checker.h"

#include <gtest/gtest.h>

namespace starling::sim {
namespace {

TEST(FleetChecker, FailureIsAViolationOnlyWhileTheMemberRuns) {
  const FleetLayout layout;
  FleetChecker checker(layout);
  const std::string name = layout.name_of(1);
  const events::Member failed{.status = MemberStatus::failed, .name = name};
  checker.set_down(1, true);
  checker.on_member(0, failed);
  EXPECT_EQ(checker.violations(), 0u);
  checker.set_down(1, false);
  checker.set_isolated_zone(0);
  checker.on_member(0, failed);
  checker.on_remote_member(layout.first_of(1), failed);  // across the partition
  checker.on_remote_member(layout.first_of(3), failed);
  EXPECT_EQ(checker.false_failures(), 2u);
}

TEST(FleetChecker, FlatClusterMayReportFailuresOnlyAcrossThePartition) {
  const FleetLayout layout{.cells = 1};
  FleetChecker checker(layout);
  checker.set_isolated_zone(0);
  checker.on_member(0, {.status = MemberStatus::failed, .name = layout.name_of(1)});
  EXPECT_EQ(checker.violations(), 0u);
  checker.on_member(2, {.status = MemberStatus::failed, .name = layout.name_of(1)});
  EXPECT_EQ(checker.violations(), 1u);
}

TEST(FleetChecker, ForeignAndUnknownMembersAreViolations) {
  const FleetLayout layout;
  FleetChecker checker(layout);
  checker.on_member(layout.first_of(1), {.name = layout.name_of(0)});
  checker.on_remote_member(0, {.name = "other"});
  EXPECT_EQ(checker.violations(), 2u);
}

TEST(FleetChecker, DuplicateAndUnsentEventsAreViolations) {
  FleetChecker checker(FleetLayout{});
  const std::string payload = checker.add_event();
  checker.on_delivery(0, payload);
  EXPECT_EQ(checker.violations(), 0u);
  checker.on_delivery(0, payload);
  checker.on_delivery(1, "other");
  EXPECT_EQ(checker.violations(), 2u);
  EXPECT_EQ(checker.delivered(), 1u);
}

}  // namespace
}  // namespace starling::sim
