#include "core/state/outbox.h"

#include <gtest/gtest.h>

#include <array>
#include <vector>

namespace starling::test {
namespace {

TEST(Outbox, ReservesTxBuffersForTimers) {
  std::vector<std::byte> memory(4'096);
  Arena arena(memory);
  Outbox out(arena, 8);
  std::array<TxPacket, 40> tx_buffers;
  const auto fill = [&] {
    std::size_t count = 0;
    for (; out.packet({}) != nullptr; ++count) out.commit(1);
    return count;
  };
  for (int poll = 0; poll < 2; ++poll) {
    out.lend(tx_buffers);
    EXPECT_EQ(fill(), 24u);
    EXPECT_TRUE(out.full());
    EXPECT_EQ(out.packets_left(), out.packets_reserved());
    out.begin_timers();
    EXPECT_EQ(fill(), 16u);
  }
  out.lend(std::span(tx_buffers).first(1));
  EXPECT_EQ(fill(), 1u) << "a single buffer is not reserved";
}

}  // namespace
}  // namespace starling::test
