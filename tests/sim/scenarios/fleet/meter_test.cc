#include "sim/scenarios/fleet/meter.h"

#include <gtest/gtest.h>

namespace starling::sim {
namespace {

TEST(TrafficMeter, CountsCrossZoneBytesInAWorldOfMoreThan65535Nodes) {
  World world({.nodes = 70'000,
               .contacts = 1,
               .checked = false,
               .adjust_engine = [](NodeId, EngineOptions& options) { options.capacity = {}; }});
  const NodeId remote = node_id(65'536);
  TrafficMeter meter(world, [&](NodeId node) { return node == remote ? 1u : 0u; });
  for (const NodeId node : {node_id(0), node_id(1), remote}) world.start(node);
  world.run_until(world.now() + std::chrono::seconds(10));
  EXPECT_TRUE(world.joined(remote));
  EXPECT_EQ(meter.sent(remote).cross_zone_bytes, meter.sent(remote).bytes);
  EXPECT_GT(meter.sent(node_id(1)).cross_zone_bytes, 0u);
  EXPECT_LT(meter.sent(node_id(1)).cross_zone_bytes, meter.sent(node_id(1)).bytes);
  EXPECT_EQ(meter.sent(node_id(2)).bytes, 0u);
}

}  // namespace
}  // namespace starling::sim
