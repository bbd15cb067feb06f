#include "io/receive_queue.h"

#include <gtest/gtest.h>

#include <array>

namespace starling::io {

namespace {

TEST(ReceiveQueue, SplitsRunAcrossBurstsInOrder) {
  ReceiveQueue queue(3);
  queue.push({.buffer = 2, .segment_bytes = 2, .payload = as_bytes("aabbc")});
  queue.push({.buffer = 0, .payload = {}});
  std::array<RxPacket, 2> burst;
  ASSERT_EQ(queue.take(burst), 2U);
  EXPECT_EQ(as_text(burst[0].bytes), "aa");
  EXPECT_EQ(as_text(burst[1].bytes), "bb");
  queue.push({.buffer = 1, .payload = as_bytes("single")});
  ASSERT_EQ(queue.take(burst), 2U);
  EXPECT_EQ(as_text(burst[0].bytes), "c");
  EXPECT_TRUE(burst[1].bytes.empty());
  ASSERT_EQ(queue.take(burst), 1U);
  EXPECT_EQ(as_text(burst[0].bytes), "single");
  EXPECT_TRUE(queue.empty());
}

TEST(ReceiveQueue, BufferIsInUseUntilItsLastDatagramIsReleased) {
  ReceiveQueue queue(1);
  queue.push({.segment_bytes = 2, .payload = as_bytes("aabbcc")});
  std::array<RxPacket, 2> burst;
  ASSERT_EQ(queue.take(burst), 2U);
  EXPECT_FALSE(queue.release(burst[1]));
  EXPECT_FALSE(queue.release(burst[0])) << "one datagram has not been taken";
  ASSERT_EQ(queue.take(burst), 1U);
  EXPECT_TRUE(queue.release(burst[0]));
}

}  // namespace

}  // namespace starling::io
