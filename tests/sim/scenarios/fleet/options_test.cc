#include "sim/scenarios/fleet/options.h"

#include <gtest/gtest.h>

namespace starling::sim {
namespace {

auto parse_fleet(const std::vector<std::string_view>& arguments) {
  return read_fleet_options(arguments);
}

TEST(FleetRunOptions, ComparisonImpliesIdle) {
  const auto options = parse_fleet({"--fleet", "--cells", "50", "--scenarios", "growth"});
  ASSERT_TRUE(options);
  EXPECT_EQ(options->layout.cells, 50u);
  EXPECT_EQ(options->scenarios, (decltype(options->scenarios){"growth", "idle"}));
}

TEST(FleetRunOptions, InvalidInputIsAnError) {
  EXPECT_FALSE(parse_fleet({"--cells"}));
  EXPECT_FALSE(parse_fleet({"--cells", "0"}));
  EXPECT_FALSE(parse_fleet({"--scenarios", "idle,other"}));
  EXPECT_FALSE(parse_fleet({"--cells", "1000000"}));
}

}  // namespace
}  // namespace starling::sim
