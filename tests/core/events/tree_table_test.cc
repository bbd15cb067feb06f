#include "core/events/tree_table.h"

#include <gtest/gtest.h>

#include "tests/support/arena_block.h"

namespace starling {
namespace {

using namespace std::chrono_literals;

constexpr BranchId branch_at(std::uint32_t level) {
  return BranchId{static_cast<std::uint8_t>(level * tree_radix)};
}

TEST(TreeTable, SendsDirectlyOnlyToAtMostEightMembersOfItsZone) {
  test::ArenaBlock memory(TreeTable::footprint(2));
  TreeTable table(memory.arena(), 2);
  table.set(0, branch_at(1), {.size = 1});
  table.set(0, branch_at(5), {.size = 3});
  table.set(1, branch_at(6), {.size = 5});
  EXPECT_EQ(table.direct_level(), tree_zone_levels);
  table.set(1, branch_at(5), {.size = 1});
  EXPECT_EQ(table.size(branch_at(5)), 4u);
  EXPECT_EQ(table.direct_level(), 6u);
  table.set(1, branch_at(6), {.size = 5, .has_more = true});
  EXPECT_EQ(table.direct_level(), 7u);
  table.set(0, branch_at(1), {});
  EXPECT_EQ(table.occupied().size(), 2u);
}

TEST(TreeTable, MembersOfOneZoneShareTheZoneLevels) {
  const TreePosition own = tree_position(hash_name("a"), "east");
  EXPECT_GE(level_of(branch_between(own, tree_position(hash_name("b"), "east"))), tree_zone_levels);
  EXPECT_LT(level_of(branch_between(own, tree_position(hash_name("a"), "west"))), tree_zone_levels);
}

}  // namespace
}  // namespace starling
