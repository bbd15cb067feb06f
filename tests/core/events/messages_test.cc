#include "core/events/messages.h"

#include <gtest/gtest.h>

#include "tests/support/log_cluster.h"

namespace starling {
namespace {

using namespace std::chrono_literals;
using test::LogCluster;

TEST(LogShardMessages, PacketsThatAFullQueueDropsAreCountedAndRepaired) {
  LogCluster cluster({.shards = 4, .configure = [](int, EngineOptions& options) {
                        options.capacity.shard_queue_bytes = 64u << 10;
                      }});
  cluster.burst(0, 3'000, 1'300);
  cluster.burst(1, 3'000, 1'300);
  ASSERT_TRUE(cluster.run_until_delivered(6'000, 2s));
  for (int node = 0; node < 3; ++node) EXPECT_EQ(cluster.missed(node), 0u);
  std::uint64_t dropped = 0;  // at the nodes whose receiving shard does not own the log
  for (int node = 0; node < 3; ++node) dropped += cluster.counters(node).shard_messages_dropped;
  EXPECT_GT(dropped, 0u);
}

}  // namespace
}  // namespace starling
