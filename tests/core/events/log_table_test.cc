#include "core/events/log_table.h"

#include <gtest/gtest.h>

#include "tests/support/arena_block.h"

namespace starling {
namespace {

using namespace std::chrono_literals;

TEST(LogTable, ReplacingTheOldestLogInvalidatesItsKey) {
  test::ArenaBlock memory(LogTable::footprint(3));
  LogTable table(memory.arena(), 3, HashKey(1));
  SenderLog& first = table.add({7, 1});
  const LogKey second = table.add({7, 2}).key;
  table.add({8, 1});
  ASSERT_TRUE(table.full());
  table.touch(*table.find(second), Instant{1s});
  table.touch(first, Instant{2s});
  ASSERT_EQ(table.oldest().key, second);

  table.replace(table.oldest(), {9, 1});
  EXPECT_EQ(table.find(second), nullptr);
  EXPECT_EQ(table.find(LogId{7, 2}), nullptr);
  EXPECT_EQ(table.find(LogId{7, 1}), &first);
  EXPECT_EQ(&table.oldest(), &first);
}

TEST(LogTable, ListsOnlyTheRunsOfOneSender) {
  test::ArenaBlock memory(LogTable::footprint(64));
  LogTable table(memory.arena(), 64, HashKey(1));
  for (std::uint32_t i = 0; i < 64; ++i) table.add({i % 32, i});
  for (std::uint64_t sender = 0; sender < 32; ++sender) {
    std::uint64_t sum = 0;
    table.for_each_run({sender}, [&](const SenderLog& log) { sum += log.id.run; });
    EXPECT_EQ(sum, 2 * sender + 32);
  }
}

TEST(LogTable, HorizonIsTheEarliestTimeInAnyOrderOfChanges) {
  test::ArenaBlock memory(LogTable::footprint(37));
  LogTable table(memory.arena(), 37, HashKey(1));
  for (std::uint32_t i = 0; i < 37; ++i) table.add({i, 1});
  std::vector<Instant> times(37, Instant::max());
  for (std::uint32_t step = 0; step < 2'000; ++step) {
    SenderLog& log = step % 2 == 0 ? table.oldest() : table.at(step * 11 % 37);
    table.touch(log, times[log.key.index] = Instant{1s * (step * 7'919 % 1'009)});
    ASSERT_EQ(table.horizon(), std::ranges::min(times));
  }
}

}  // namespace
}  // namespace starling
