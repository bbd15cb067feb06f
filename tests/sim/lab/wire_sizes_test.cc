#include "sim/lab/wire_sizes.h"

#include <gtest/gtest.h>

namespace starling::sim::lab {
namespace {

// tests/sim/lab/engines_test.cc compares these sizes with what engines send.
TEST(LabWireSizes, MatchEncoders) {
  const WireSizes usual = wire_sizes({}, 100);
  EXPECT_EQ(usual.id, 10u);
  EXPECT_EQ(usual.root, 142u);
  EXPECT_GT(usual.event, 100u);
  EXPECT_LT(usual.event, 140u);
  EXPECT_GT(wire_sizes({.kind = StopKind::hops}, 100).event, usual.event)
      << "a non-default rule adds bytes";
  EXPECT_EQ(wire_sizes({}, 9'000).event - wire_sizes({}, 8'000).event, 1'000u);
}

}  // namespace
}  // namespace starling::sim::lab
