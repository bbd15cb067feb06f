// Tests the lock-free member table (lib/c/shared_table.h).
#include "lib/c/shared_table.h"

#include <gtest/gtest.h>

#include <map>
#include <thread>

#include "tests/support/arena_block.h"

namespace starling::test {
namespace {

starling_address address(std::uint16_t port) {
  starling_address address{};
  std::fill(std::begin(address.ip), std::end(address.ip), static_cast<std::uint8_t>(port));
  address.port = port;
  return address;
}

class SharedTables : public testing::Test {
 protected:
  static constexpr std::uint32_t rows = 32;
  ArenaBlock block_{SharedTable::footprint(rows) + 64};
  SharedTable table_{block_.arena(), rows};

  // Drains changes() and returns the newest state of each row.
  std::map<std::uint32_t, starling_state> read(starling_cursor& cursor) const {
    std::map<std::uint32_t, starling_state> found;
    std::array<starling_member_info, 5> batch;
    while (const std::size_t count = table_.changes(cursor, batch)) {
      for (const starling_member_info& row : std::span(batch).first(count))
        found[row.member_index] = row.state;
    }
    return found;
  }
};

TEST_F(SharedTables, ReturnsRowsChangedSinceCursor) {
  starling_cursor cursor{};
  EXPECT_TRUE(read(cursor).empty());
  table_.set(3, STARLING_STATE_ALIVE, address(3));
  table_.set(7, STARLING_STATE_ALIVE, address(7));
  EXPECT_EQ(read(cursor).size(), 2u);
  table_.set(3, STARLING_STATE_NONE, address(3));
  EXPECT_EQ(read(cursor), (std::map<std::uint32_t, starling_state>{{3, STARLING_STATE_NONE}}));
  EXPECT_TRUE(read(cursor).empty());
}

TEST_F(SharedTables, LaggingReaderGetsAllRows) {
  for (int round = 0; round < 100; ++round) {
    for (std::uint32_t i = 0; i < rows; i += 2) table_.set(i, STARLING_STATE_ALIVE, address(1));
  }
  starling_cursor cursor{};
  EXPECT_EQ(read(cursor).size(), rows / 2);
  table_.set(1, STARLING_STATE_FAILED, address(1));
  EXPECT_EQ(read(cursor), (std::map<std::uint32_t, starling_state>{{1, STARLING_STATE_FAILED}}));
}

// A large capacity must not make the scan slow.
TEST_F(SharedTables, FullScanStopsAtHighestUsedRow) {
  for (int round = 0; round < 100; ++round) table_.set(2, STARLING_STATE_ALIVE, address(2));
  starling_cursor cursor{};
  EXPECT_EQ(read(cursor).size(), 1u);
  EXPECT_EQ(cursor.next, 3u);
}

// Otherwise the reader would keep a member that was reaped in the meantime.
TEST_F(SharedTables, FullScanIncludesReapedMembers) {
  starling_cursor cursor{};
  table_.set(3, STARLING_STATE_ALIVE, address(3));
  EXPECT_EQ(read(cursor).size(), 1u);
  table_.set(3, STARLING_STATE_NONE, address(3));
  for (int round = 0; round < 100; ++round) table_.set(4, STARLING_STATE_ALIVE, address(4));
  EXPECT_EQ(read(cursor), (std::map<std::uint32_t, starling_state>{{3, STARLING_STATE_NONE},
                                                                   {4, STARLING_STATE_ALIVE}}));
}

// With a concurrent writer, no row is torn and the final state is seen.
TEST_F(SharedTables, ConcurrentReaderSeesNoTornRows) {
  constexpr std::uint16_t last = 20'000;
  std::thread writer([&] {
    for (std::uint16_t i = 1; i <= last; ++i) table_.set(i % 4, STARLING_STATE_ALIVE, address(i));
  });
  starling_cursor cursor{};
  std::uint16_t newest = 0;
  while (newest != last) {
    std::array<starling_member_info, 8> batch;
    const std::size_t count = table_.changes(cursor, batch);
    for (const starling_member_info& row : std::span(batch).first(count)) {
      for (const std::uint8_t byte : row.address.ip) {
        ASSERT_EQ(byte, static_cast<std::uint8_t>(row.address.port));
      }
      newest = std::max(newest, row.address.port);
    }
  }
  writer.join();
}

}  // namespace
}  // namespace starling::test
