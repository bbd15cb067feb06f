#include "core/messaging/payload_pool.h"

#include <gtest/gtest.h>

#include "core/base/rng.h"
#include "tests/support/arena_block.h"

namespace starling::test {
namespace {

TEST(PayloadPool, RandomBlocksNeverOverlapAndAllSpaceIsReused) {
  const PayloadPool::Limits limits{.bytes = 1'000, .blocks_max = 8};
  ArenaBlock memory(PayloadPool::footprint(limits));
  PayloadPool pool(memory.arena(), limits);
  std::array<PayloadBlock, 12> blocks{};
  Rng rng(1);
  for (int step = 0; step < 5'000; ++step) {
    const std::uint32_t i = rng.below(12u);
    ASSERT_EQ(std::ranges::count(blocks[i].bytes, std::byte(i)), std::ssize(blocks[i].bytes));
    blocks[i].release();
    blocks[i] = pool.reserve(rng.below(300u));
    std::ranges::fill(blocks[i].bytes, std::byte(i));
  }
  for (PayloadBlock& block : blocks) block.release();
  EXPECT_FALSE(pool.reserve(1'001));
  EXPECT_TRUE(pool.reserve(990));
  for (int i = 0; i < 7; ++i) EXPECT_TRUE(pool.reserve(1));
  EXPECT_FALSE(pool.reserve(1));
}

}  // namespace
}  // namespace starling::test
