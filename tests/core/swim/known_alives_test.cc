#include "core/swim/known_alives.h"

#include <gtest/gtest.h>

#include <string>

#include "tests/support/arena_block.h"

namespace starling {
namespace {

constexpr std::uint32_t known_members = 3'000;

struct KnownAlivesFixture {
  test::ArenaBlock block{KnownAlives::footprint(known_members)};
  KnownAlives known{block.arena(), known_members, HashKey(5)};
};
std::string subject(std::uint32_t member) {
  return "member-" + std::to_string(member);
}
std::string message(std::uint32_t member, std::uint32_t incarnation) {
  return subject(member) + " lives its life " + std::to_string(incarnation);
}

TEST(KnownAlives, RetainsLatestMessageOfMostMembers) {
  KnownAlivesFixture table;
  const auto contains = [&](std::uint32_t member, std::uint32_t incarnation) {
    const std::string bytes = message(member, incarnation);
    return table.known.contains(hash_name(subject(member)), table.known.sum_of(as_bytes(bytes)));
  };
  for (std::uint32_t incarnation = 1; incarnation <= 3; ++incarnation) {
    for (std::uint32_t i = 0; i < known_members; ++i) {
      ASSERT_FALSE(contains(i, incarnation));
      const std::string bytes = message(i, incarnation);
      table.known.record(hash_name(subject(i)), table.known.sum_of(as_bytes(bytes)));
      ASSERT_TRUE(contains(i, incarnation));
    }
  }
  std::uint32_t found = 0;
  for (std::uint32_t i = 0; i < known_members; ++i) {
    if (contains(i, 3)) ++found;
    EXPECT_FALSE(contains(i, 2)) << "only one message is kept per member";
    table.known.forget(hash_name(subject(i)));
    EXPECT_FALSE(contains(i, 3));
  }
  EXPECT_GT(found, known_members * 9 / 10);
  EXPECT_EQ(table.block.arena().left(), 0u);
}

}  // namespace
}  // namespace starling
