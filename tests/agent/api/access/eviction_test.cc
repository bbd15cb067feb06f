#include "agent/api/access/eviction.h"

#include <vector>

#include <gtest/gtest.h>

namespace starling::agent {
namespace {

TEST(ConnectionToEvict, PrefersLargestSourceThenLongestIdle) {
  const IpAddress client = IpAddress::v4(10, 0, 0, 1), flood = IpAddress::v4(10, 0, 0, 2);
  const auto at = [](int seconds) { return Instant{} + std::chrono::seconds(seconds); };
  std::vector<EvictableConnection> open{
      {1, flood, at(0), true}, {2, client, at(1)}, {3, flood, at(3)}, {4, flood, at(2)}};
  for (const int expected : {4, 2, 3, 1}) {
    EXPECT_EQ(connection_to_evict(open), expected);
    std::erase_if(open, [&](const auto& each) { return each.socket == expected; });
  }
  EXPECT_EQ(connection_to_evict(open), std::nullopt);
}

}  // namespace
}  // namespace starling::agent
