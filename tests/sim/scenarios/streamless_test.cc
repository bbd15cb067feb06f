// Nodes without streams join and exchange member tables by datagrams alone
// (core/sync/digest_sync.h).
#include <gtest/gtest.h>

#include "sim/world/convergence.h"
#include "sim/world/world.h"

namespace starling::sim {
namespace {

using std::chrono::minutes;
using std::chrono::seconds;

// Starts all nodes and waits for convergence.
bool converges(World& world, Duration within) {
  for (const NodeId node : world.all_nodes()) world.start(node);
  return world.run_until(world.now() + within, [&] { return settled(world); });
}

TEST(Streamless, ClusterFormsWithoutStreams) {
  for (const std::uint32_t shards : {1U, 2U}) {
    World world({.seed = 7, .nodes = 12, .shards = shards, .streamless = 1});
    EXPECT_TRUE(converges(world, minutes(1))) << disagreement(world).value_or("");
    EXPECT_EQ(world.checkers().violations().count(), 0U);
  }
}

TEST(Streamless, MixedClusterConvergesAfterFailureAndRestart) {
  for (const std::uint64_t seed : {1, 2, 3, 4}) {
    World world({.seed = seed, .nodes = 16, .streamless = 0.5});
    EXPECT_TRUE(converges(world, minutes(1))) << disagreement(world).value_or("");
    const NodeId gone{5};
    world.stop(gone, true);
    EXPECT_TRUE(world.run_until(world.now() + minutes(2), [&] { return all_gone(world, gone); }));
    world.start(gone);
    EXPECT_TRUE(world.run_until(world.now() + minutes(2), [&] { return settled(world); }))
        << disagreement(world).value_or("");
    EXPECT_EQ(world.checkers().violations().count(), 0U);
  }
}

}  // namespace
}  // namespace starling::sim
