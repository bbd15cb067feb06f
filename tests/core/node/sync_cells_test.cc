// Tests that coded symbols are dropped while unused and rebuilt on demand.
#include "core/node/sync_cells.h"

#include <gtest/gtest.h>

#include "tests/support/node_pair.h"

namespace starling::test {
namespace {

class CellsOfPair : public testing::TestWithParam<std::uint32_t> {
 protected:
  // Returns two nodes that have each learned `members` members independently.
  static NodePair both_know(std::uint32_t members) {
    NodePair pair({.shards_a = GetParam(), .shards_b = GetParam(), .strangers_answer = true});
    NodePair::teach(pair.a, 0, members);
    NodePair::teach(pair.b, 0, members);
    return pair;
  }
};

// There are enough changes for the symbols to be dropped. Ten rows differ. Without symbols, the
// peers would exchange all rows of ten buckets and their neighbors, or their whole tables.
TEST_P(CellsOfPair, AreRebuiltForExchangeAfterManyChanges) {
  NodePair pair = both_know(7'000);
  NodePair::teach(pair.a, 0, 10, 7);
  ASSERT_FALSE(pair.equal());
  for (int tries = 0; tries < 60 && !pair.equal(); ++tries) pair.run(std::chrono::seconds(1));
  EXPECT_TRUE(pair.equal());
  EXPECT_LT(pair.bytes, 20'000u);
}

INSTANTIATE_TEST_SUITE_P(Shards, CellsOfPair, testing::Values(1u, 2u));

// Tests on a single ShardState.
class LoneCells : public testing::Test {
 protected:
  LoneCells()
      : options_(NodePair::options_at("me", 1)),
        memory_(ShardState::footprint(options_) + (8 << 20)),
        ring_(make_ring(memory_.arena(), 4 << 20)),
        node_(memory_.arena(), options_, Instant{}, EventWriter(std::move(ring_.first))) {}
  std::uint32_t held() const { return node_.sync->digest.cells_held(); }

  EngineOptions options_;
  ArenaBlock memory_;
  std::pair<RingWriter, RingReader> ring_;
  ShardState node_;
};

TEST_F(LoneCells, AreBuiltOnDemandAndDroppedAfterManyUnreadChanges) {
  EXPECT_EQ(held(), 0u);
  EXPECT_TRUE(cells_ready(node_, Instant{}));
  EXPECT_GT(held(), 0u);
  for (int i = 0; i < 10'000; ++i) note_cell_change(node_);
  EXPECT_EQ(held(), 0u);
  EXPECT_TRUE(cells_ready(node_, Instant{}));
  EXPECT_GT(held(), 0u);
  for (int i = 0; i < 20'000; ++i) {
    if (i % 3'000 == 0) cells_ready(node_, Instant{});
    note_cell_change(node_);
  }
  EXPECT_GT(held(), 0u);
}

}  // namespace
}  // namespace starling::test
