#include "agent/config/shard_choice.h"

#include <gtest/gtest.h>

namespace starling::agent {
namespace {

TEST(ShardChoice, ParsesShardCount) {
  EXPECT_EQ(shard_count("1", 8), 1u);
  EXPECT_EQ(shard_count("32", 8), 32u);
  EXPECT_EQ(shard_count("auto", 8), 8u);
  EXPECT_EQ(shard_count("auto", 0), 1u);
  EXPECT_EQ(shard_count("auto", 500), 32u);
  for (const char* wrong : {"", "0", "33", "two", "2x", "-1", " 2", "Auto"}) {
    EXPECT_EQ(shard_count(wrong, 8), std::nullopt) << wrong;
  }
}

TEST(ShardChoice, ParsesWaitModes) {
  using enum io::TransportChoice;
  EXPECT_EQ(wait_mode_from("auto", automatic), Duration::zero());
  EXPECT_EQ(wait_mode_from("auto", dpdk), Duration::max());
  EXPECT_EQ(wait_mode_from("block", dpdk), Duration::zero());
  EXPECT_EQ(wait_mode_from("adaptive", dpdk), std::chrono::microseconds(50));
  EXPECT_EQ(wait_mode_from("busy", sockets), Duration::max());
  EXPECT_EQ(wait_mode_from("poll", sockets), std::nullopt);
}

}  // namespace
}  // namespace starling::agent
