#include "node/fleet/seeds.h"

#include <gtest/gtest.h>

#include "sim/world/node_id.h"

namespace starling::fleet {
namespace {

Endpoint seed_at(std::size_t number) {
  return sim::endpoint_of(sim::node_id(number));
}

TEST(Seeds, TargetIsMissingUntilOneOfItsNewAddressesIsPresent) {
  Seeds seeds;
  EXPECT_FALSE(seeds.is_missing("name"));
  seeds.assign("name", std::vector{seed_at(0), seed_at(1)});
  seeds.set_state(seed_at(0), Seeds::State::lost_in_cell);
  seeds.set_state(seed_at(1), Seeds::State::present);
  EXPECT_FALSE(seeds.is_missing("name"));
  seeds.set_state(seed_at(1), Seeds::State::lost_on_backbone);
  EXPECT_EQ(seeds.assign("name", std::vector{seed_at(1), seed_at(2)}), std::vector{seed_at(2)});
  EXPECT_EQ(seeds.all().size(), 2U);
  EXPECT_TRUE(seeds.is_missing("name"));
  seeds.set_state(seed_at(2), Seeds::State::present);
  EXPECT_FALSE(seeds.is_missing("name"));
}

TEST(Seeds, AddressBeyondTheLimitReplacesTheOldest) {
  Seeds seeds;
  for (std::size_t number = 0; number <= Seeds::size_max; ++number)
    seeds.assign("", std::vector{seed_at(number)});
  EXPECT_EQ(seeds.all().size(), Seeds::size_max);
  EXPECT_EQ(seeds.all().front().gossip, seed_at(1));
}

}  // namespace
}  // namespace starling::fleet
