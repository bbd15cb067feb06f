#include "sim/workloads/key_rotation.h"

#include <gtest/gtest.h>

#include "sim/world/convergence.h"
#include "sim/world/world.h"
#include "tests/sim/nodes.h"

namespace starling::sim {
namespace {

using std::chrono::seconds;

WorldOptions cluster(bool encrypted, std::uint32_t shards) {
  WorldOptions options;
  options.seed = 5;
  options.nodes = 3;
  options.encrypted = encrypted;
  options.shards = shards;
  return options;
}

TEST(KeyRotation, AllNodesEndWithNewKey) {
  for (const std::uint32_t shards : {1u, 2u}) {
    World world(cluster(true, shards));
    KeyRotation rotation(world);
    for (const NodeId node : world.all_nodes()) world.start(node);
    world.run_until(world.now() + seconds(3));
    const AesKey before = world.keyring().primary();
    rotation.rotate();
    rotation.rotate();  // ignored: a rotation is in progress
    EXPECT_EQ(world.keyring().keys().size(), 2u);
    world.run_until(world.now() + seconds(10));
    EXPECT_EQ(world.report()[Count::key_rotations], 1u);
    EXPECT_EQ(world.keyring().keys().size(), 1u);
    EXPECT_FALSE(world.keyring().contains(before));
    // A process that starts with only the new key can communicate with its peers.
    world.stop(b, false);
    world.start(b);
    EXPECT_TRUE(world.run_until(world.now() + seconds(30), [&] { return settled(world); }))
        << disagreement(world).value_or("");
    EXPECT_EQ(world.checkers().violations().count(), 0u);
  }
}

TEST(KeyRotation, DoesNothingWithoutEncryption) {
  World world(cluster(false, 1));
  KeyRotation rotation(world);
  rotation.rotate();
  EXPECT_TRUE(world.keyring().empty());
}

}  // namespace
}  // namespace starling::sim
