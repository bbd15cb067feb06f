// Tests the choice of a representative for each address (core/detector/heartbeat_table.h).
#include "core/detector/heartbeat_table.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <functional>
#include <optional>
#include <vector>

#include "tests/support/arena_block.h"

namespace starling::test {
namespace {

// Member i has slot i. All members share one IP address; `follow` sets the port.
class AddressRepresentatives : public testing::Test {
 protected:
  static constexpr std::uint32_t rows = 256;

  HeartbeatTarget& follow(std::uint32_t member, std::uint16_t port) {
    endpoints_[member].port = port;
    return *list.follow(Slot{member}, NameHash{member + 1});
  }
  // Calls `after_step` wherever a slice can end.
  void choose(const std::function<void()>& after_step = [] {}) {
    const auto endpoint_of = [this](const HeartbeatTarget& row) {
      return row.slot == gone ? nullptr : &endpoints_[index_of(row.slot)];
    };
    list.begin_choice();
    for (std::uint32_t i = 0; i < list.end(); ++i, after_step())
      list.nominate(list.at(i), endpoint_of);
    for (std::uint32_t i = 0; i < list.end(); ++i, after_step()) list.appoint(list.at(i));
    list.end_choice();
  }
  std::vector<std::uint32_t> indexes_from(std::uint32_t index) const {
    std::vector<std::uint32_t> all;
    for (; (index = list.next_representative(index)) < list.end(); ++index) all.push_back(index);
    return all;
  }

  std::array<Endpoint, rows> endpoints_{};
  std::optional<Slot> gone;
  ArenaBlock block_{HeartbeatTable::footprint(rows, rows)};
  HeartbeatTable list{block_.arena(), rows, rows, 1};
};
using Indexes = std::vector<std::uint32_t>;

TEST_F(AddressRepresentatives, IterationStartsAtAnyIndex) {
  const Indexes lone{0, 1, 63, 64, 200, 255};
  for (std::uint32_t i = 0; i < rows; ++i) {
    follow(i, static_cast<std::uint16_t>(std::ranges::binary_search(lone, i) ? i : 0));
  }
  choose();
  for (std::uint32_t from = 0; from <= rows + 1; ++from) {
    EXPECT_EQ(indexes_from(from), Indexes(std::ranges::lower_bound(lone, from), lone.end()))
        << from;
  }
  follow(200, 0);
  choose();
  EXPECT_EQ(indexes_from(65), Indexes{255}) << "member 200 now shares the address of member 0";
}

TEST_F(AddressRepresentatives, DeadMemberIsNeitherCountedNorChosen) {
  for (const std::uint32_t member : {0u, 1u, 2u}) follow(member, 7);
  follow(3, 8);
  gone = Slot{0};
  choose();
  EXPECT_EQ(indexes_from(0), (Indexes{1, 3}));
  EXPECT_EQ(list.living(), 3u);
  EXPECT_EQ(list.addresses(), 2u);
}

TEST_F(AddressRepresentatives, AddressKeepsRepresentativeDuringChoice) {
  for (const std::uint32_t member : {0u, 1u, 2u}) follow(member, 7);
  choose();
  list.at(2).time.within = std::chrono::seconds(1);
  choose([&] {
    EXPECT_EQ(indexes_from(0).size(), 1u);
    EXPECT_EQ(list.living(), 3u);
  });
  EXPECT_EQ(indexes_from(0), Indexes{2});
  EXPECT_EQ(list.at(2).beside, 2);
}

}  // namespace
}  // namespace starling::test
