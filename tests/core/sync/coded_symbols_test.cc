// Tests that coded symbols are dropped while unused and rebuilt on demand.
#include "core/sync/coded_symbols.h"

#include <gtest/gtest.h>

#include "core/state/row_digest.h"
#include "tests/support/bare_shard.h"
#include "tests/support/node_pair.h"

namespace starling::test {
namespace {

class PairSymbols : public testing::TestWithParam<std::uint32_t> {
 protected:
  // Returns two nodes that have each learned `members` members independently.
  static NodePair both_know(std::uint32_t members) {
    NodePair pair({.shards_a = GetParam(), .shards_b = GetParam(), .added_members_respond = true});
    NodePair::add_members(pair.a, 0, members);
    NodePair::add_members(pair.b, 0, members);
    return pair;
  }
};

// There are enough changes for the symbols to be dropped. Ten rows differ. Without symbols, the
// peers would exchange all rows of ten buckets and their neighbors, or their whole tables.
TEST_P(PairSymbols, AreRebuiltForExchangeAfterManyChanges) {
  NodePair pair = both_know(7'000);
  NodePair::add_members(pair.a, 0, 10, 7);
  ASSERT_FALSE(pair.equal());
  for (int tries = 0; tries < 60 && !pair.equal(); ++tries) pair.run(std::chrono::seconds(1));
  EXPECT_TRUE(pair.equal());
  EXPECT_LT(pair.bytes, 20'000u);
}

INSTANTIATE_TEST_SUITE_P(Shards, PairSymbols, testing::Values(1u, 2u));

// Tests on a single ShardState.
class ShardSymbols : public testing::Test {
 protected:
  std::uint32_t held() const { return node_.digests->digest.coded_symbols_held(); }

  const EngineOptions options_ = NodePair::options_at("me", 1);
  BareShard shard_{options_};
  ShardState& node_ = shard_.state();
};

TEST_F(ShardSymbols, AreBuiltOnDemandAndDroppedAfterManyUnreadChanges) {
  EXPECT_EQ(held(), 0u);
  EXPECT_TRUE(coded_symbols_ready(shard_.sync(), Instant{}));
  EXPECT_GT(held(), 0u);
  for (int i = 0; i < 10'000; ++i) count_digest_change(node_);
  EXPECT_EQ(held(), 0u);
  EXPECT_TRUE(coded_symbols_ready(shard_.sync(), Instant{}));
  EXPECT_GT(held(), 0u);
  for (int i = 0; i < 20'000; ++i) {
    if (i % 3'000 == 0) coded_symbols_ready(shard_.sync(), Instant{});
    count_digest_change(node_);
  }
  EXPECT_GT(held(), 0u);
}

}  // namespace
}  // namespace starling::test
