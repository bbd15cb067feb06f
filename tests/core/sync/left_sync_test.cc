#include "core/sync/left_sync.h"

#include <gtest/gtest.h>

#include "tests/support/node_pair.h"

namespace starling::test {
namespace {

using std::chrono::seconds;

// A leave intent is gossiped once. A node that missed it learns of the leave in a later comparison.
class LeftSync : public testing::TestWithParam<std::uint32_t> {};

TEST_P(LeftSync, CorrectsFailedToLeftAfterMissedIntent) {
  NodePair pair({.shards_a = GetParam(),
                 .shards_b = GetParam(),
                 .added_members_respond = true,
                 .intents_lost = true});
  NodePair::add_members(pair.a, 0, 1'200);
  NodePair::add_members(pair.b, 0, 1'200);
  pair.a.receive(0, user_datagram(LeaveIntent{.time = LamportTime{7}, .node = "member-5"}));
  for (ShardedNode* node : {&pair.a, &pair.b}) {
    node->receive_message(0, dead("member-5", 1, node == &pair.a ? "member-5" : "member-6"));
  }
  ASSERT_EQ(pair.a.stats().members_left, 1u);
  ASSERT_EQ(pair.b.stats().members_failed, 1u);
  pair.run(seconds(60));
  EXPECT_EQ(pair.b.stats().members_left, 1u);
  EXPECT_EQ(pair.b.stats().members_failed, 0u);
  EXPECT_EQ(pair.b.stats().counters.suspicions_started, 0u);
}
INSTANTIATE_TEST_SUITE_P(Shards, LeftSync, testing::Values(1u, 2u, 4u));

}  // namespace
}  // namespace starling::test
