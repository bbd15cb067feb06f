#include "sim/world/hosted_members.h"

#include <gtest/gtest.h>

#include "sim/world/convergence.h"
#include "sim/world/world.h"
#include "tests/sim/nodes.h"

namespace starling::sim {
namespace {

using std::chrono::seconds;

class SimHostedMembersTest : public testing::Test {
 protected:
  SimHostedMembersTest() {
    for (const NodeId node : world_.all_nodes()) world_.start(node);
    world_.run_until(world_.now() + seconds(5));
  }
  bool settles_within(Duration time) {
    return world_.run_until(world_.now() + time, [&] { return settled(world_); });
  }

  World world_{{.seed = 3, .nodes = 3, .swim = {}, .serf = {}, .label = {}, .hosted_members = 2}};
  const NodeId hosted_ = world_.hosted_members().member(0);
};

TEST_F(SimHostedMembersTest, AppearAsOrdinaryMembers) {
  EXPECT_EQ(name_of(hosted_), "n003");
  EXPECT_EQ(world_.host_of(hosted_), a);
  EXPECT_EQ(world_.hosted_members().names_at(a).size(), 1u);
  EXPECT_TRUE(settles_within(seconds(10))) << disagreement(world_).value_or("");
  EXPECT_EQ(world_.checkers().serf().row(c, hosted_).status, MemberStatus::alive);
}

TEST_F(SimHostedMembersTest, MigrateAfterPeersDetectOldHostGone) {
  ASSERT_TRUE(settles_within(seconds(10)));
  world_.hosted_members().move(hosted_, b);
  EXPECT_EQ(world_.host_of(hosted_), std::nullopt);
  EXPECT_TRUE(world_.waits_for_host(hosted_));
  // All nodes first agree that the member is dead.
  EXPECT_TRUE(settles_within(seconds(300))) << disagreement(world_).value_or("");
  EXPECT_EQ(world_.host_of(hosted_), b);
  EXPECT_EQ(world_.checkers().serf().row(c, hosted_).endpoint, world_.links().endpoint(b));
  EXPECT_EQ(world_.checkers().violations().count(), 0u);
}

TEST_F(SimHostedMembersTest, ReturnWhenTheirNodeRestarts) {
  ASSERT_TRUE(settles_within(seconds(10)));
  world_.stop(a, false);
  EXPECT_EQ(world_.host_of(hosted_), std::nullopt);
  EXPECT_FALSE(world_.waits_for_host(hosted_));
  world_.start(a);
  EXPECT_TRUE(settles_within(seconds(60))) << disagreement(world_).value_or("");
  EXPECT_EQ(world_.host_of(hosted_), a);
}

}  // namespace
}  // namespace starling::sim
