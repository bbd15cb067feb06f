// Tests concurrent stats requests, with one shard and with several.
#include "core/stats/stats.h"

#include <gtest/gtest.h>

#include <set>

#include "tests/support/hand_node.h"
#include "tests/support/peer_messages.h"

namespace starling::test {
namespace {

class GatherStats : public testing::TestWithParam<std::uint32_t> {};

// More requests arrive than one collection serves, and the application drains late.
TEST_P(GatherStats, AllConcurrentRequestsComplete) {
  constexpr std::uint64_t asked = 300;
  EngineOptions options = LoneNode::options_named("me");
  options.shards = GetParam();
  options.capacity.members_max = 256;
  options.capacity.event_ring_bytes = 32u << 10;
  HandNode node(options);
  node.poll_all(10);
  for (std::uint64_t request_id = 1; request_id <= asked; ++request_id) {
    ASSERT_TRUE(node.command({.request_id = request_id, .what = commands::Stats{}}));
  }
  for (int i = 0; i < 200; ++i) {
    node.poll_all(20);
    node.drain();
  }
  std::set<std::uint64_t> answered;
  for (const CapturedEvent& kept : node.events()) {
    if (!kept.is<events::Stats>()) continue;
    answered.insert(kept.request_id());
    EXPECT_EQ(kept.stats().members, 1u);
  }
  EXPECT_EQ(answered.size(), asked);
}

// The age of the first alive message counts from the engine's start, not from the clock's epoch.
TEST(ShardStats, QueueAgeStartsAtEngineCreation) {
  HandNode node(LoneNode::options_named("me"));
  ASSERT_GT(node.now(), Instant(std::chrono::minutes(1)));
  node.pass(std::chrono::seconds(1));
  EXPECT_EQ(node.stats().membership_age_ms, 0u);  // it has no peer
  node.receive(0, datagram_of(Peer{.name = "peer"}.alive(1)));
  const Stats stats = node.stats();
  EXPECT_GE(stats.membership_age_ms, 1'000u);
  EXPECT_LT(stats.membership_age_ms, 2'000u);
}

INSTANTIATE_TEST_SUITE_P(Counts, GatherStats, testing::Values(1u, 2u, 5u));

}  // namespace
}  // namespace starling::test
