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

  HeartbeatTarget& follow(std::uint32_t member, std::uint16_t port, std::uint64_t name = 0) {
    endpoints_[member].port = port;
    return *list.follow(Slot{member}, NameHash{member + 1 + name});
  }
  void choose() { list.choose_representatives(is_live_, endpoint_of_); }
  void count(HeartbeatTarget& row) { list.count_at_address(row, is_live_, endpoint_of_); }
  std::vector<std::uint32_t> indexes_from(std::uint32_t index) const {
    std::vector<std::uint32_t> all;
    for (; (index = list.next_representative(index)) < list.end(); ++index) all.push_back(index);
    return all;
  }

  std::array<Endpoint, rows> endpoints_{};
  std::optional<Slot> gone;
  const std::function<bool(const HeartbeatTarget&)> is_live_ = [this](const HeartbeatTarget& row) {
    return row.slot != gone;
  };
  const std::function<const Endpoint&(Slot)> endpoint_of_ = [this](Slot slot) -> const Endpoint& {
    EXPECT_NE(slot, gone) << "the row of a dead member may have been erased";
    return endpoints_[index_of(slot)];
  };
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

TEST_F(AddressRepresentatives, NewMemberIsCountedOnceAndRepresentsNewAddress) {
  follow(0, 7);
  choose();
  for (int twice = 0; twice < 2; ++twice) {
    count(follow(1, 7));
    count(follow(2, 8));
  }
  EXPECT_EQ(indexes_from(0), (Indexes{0, 2}));
  EXPECT_EQ(list.living(), 3u);
  EXPECT_EQ(list.addresses(), 2u);
}

TEST_F(AddressRepresentatives, NewMemberReplacesDeadRepresentative) {
  follow(0, 7);
  choose();
  gone = Slot{0};
  HeartbeatTarget& replacement = follow(1, 7);
  count(replacement);
  EXPECT_TRUE(replacement.represents_address);
}

TEST_F(AddressRepresentatives, NewNameInRepresentativesRowRepresentsAddress) {
  follow(0, 1);
  choose();
  HeartbeatTarget& replacement = follow(0, 1, 1);
  count(replacement);
  EXPECT_TRUE(replacement.represents_address);
}

}  // namespace
}  // namespace starling::test
