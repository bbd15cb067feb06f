#include "node/order/block_cache.h"

#include <gtest/gtest.h>

#include "tests/support/alloc_counter.h"

namespace starling::order {
namespace {

TEST(BlockCache, BlockOfEachSizeIsLargeEnoughAndReused) {
  for (std::size_t bytes = 0; bytes <= BlockCache::block_bytes_max; ++bytes) {
    BlockCache cache;
    const test::AllocationCounter allocations;
    for (int i = 0; i < 2; ++i) cache.deallocate(cache.allocate(bytes), bytes);
    ASSERT_EQ(allocations.count(), 1U);
    ASSERT_TRUE(cache.kept_bytes() >= bytes && cache.kept_bytes() <= bytes + bytes / 8 + 16);
  }
}

TEST(BlockCache, ReturnsABurstAndMakesRoomForAnotherSize) {
  BlockCache cache;
  const auto burst = [&](std::size_t count, std::size_t bytes) {
    std::vector<void*> blocks(count);
    const test::AllocationCounter allocations;
    for (void*& block : blocks) block = cache.allocate(bytes);
    for (void* block : blocks) cache.deallocate(block, bytes);
    return allocations.count();
  };
  burst(10'000, 1'000);
  EXPECT_LE(cache.kept_bytes(), BlockCache::kept_bytes_max);
  for (int i = 0; i < 20; ++i) burst(100, 500);
  EXPECT_EQ(burst(100, 500), 0U);
}

}  // namespace
}  // namespace starling::order
