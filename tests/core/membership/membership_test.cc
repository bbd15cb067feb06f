// Tests the memory and the timer ids of core/membership.
#include "core/membership/membership.h"

#include <gtest/gtest.h>

#include "core/membership/state.h"
#include "tests/support/component_needs.h"
#include "tests/support/lone_node.h"

namespace starling::test {
namespace {

TEST(MembershipComponent, ArenaUseMatchesDeclaredNeeds) {
  expect_arena_use_matches(membership_needs, [](const ComponentSetup& setup, Components& others) {
    return make_membership(setup, *others.coordinates);
  });
}

TEST(MembershipComponent, LastTimerEndsDeclaredRange) {
  const EngineOptions options = LoneNode::options_named("me");
  BareShard shard(options);
  const Components& components = shard.components();
  Hosted member = shard.state().hosted.at(0);
  member.id = HostedId{options.capacity.hosted_max - 1};
  EXPECT_EQ(components.membership->leave_timer(member),
            TimerId{components.timers.membership + membership_needs(options).timers - 1});
}

}  // namespace
}  // namespace starling::test
