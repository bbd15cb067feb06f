#include "core/stream/block_queue.h"

#include <gtest/gtest.h>

#include "tests/support/stream_buffers.h"

namespace starling::test {
namespace {

TEST(BlockQueue, SplicedQueuesKeepTheirOrderAndReturnAllBlocks) {
  StreamBuffers buffers(4 * Block::capacity);
  BlockQueue first(buffers.pool), second(buffers.pool);
  const std::string large(2 * Block::capacity + 5, 'b');
  first.push(as_bytes("xa"));
  first.pop(1);
  second.push(as_bytes(large));
  first.splice(second);
  first.push(as_bytes("c"));
  EXPECT_TRUE(second.empty());
  EXPECT_TRUE(buffers.pool.take_idle_memory(0).empty());
  EXPECT_EQ(as_text(pop_all(first)), "a" + large + "c");
  EXPECT_EQ(buffers.pool.take_idle_memory(0).size(), 4 * Block::capacity);
  EXPECT_TRUE(buffers.pool.take_idle_memory(0).empty());
}

TEST(BlockQueue, OverflowSurvivesASpliceAndEndsWithClear) {
  StreamBuffers buffers(Block::capacity);
  BlockQueue first(buffers.pool), second(buffers.pool);
  first.push(as_bytes("a"));
  second.push(as_bytes("b"));
  first.splice(second);
  EXPECT_TRUE(first.overflowed());
  first.clear();
  EXPECT_FALSE(first.overflowed());
  EXPECT_TRUE(buffers.pool.unused());
}

}  // namespace
}  // namespace starling::test
