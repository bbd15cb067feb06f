#include "core/transport/reassembly.h"

#include <gtest/gtest.h>

#include "tests/support/arena_block.h"

namespace starling {
namespace {

struct ReassemblyTest : testing::Test {
  std::string_view add(std::uint16_t port, const Fragment& fragment) {
    return as_text(reassembly.add({{}, port}, fragment));
  }
  Fragment half(std::uint8_t index) const { return fragment_of(as_bytes(text), index, 2); }

  std::string text = "a message of uneven length.";
  test::ArenaBlock block{Reassembly::footprint(64)};
  Reassembly reassembly{block.arena(), 64};
};

TEST_F(ReassemblyTest, JoinsFragmentsInAnyOrderDespiteDuplicates) {
  for (const std::uint8_t index : std::array<std::uint8_t, 5>{3, 0, 0, 2, 1})
    EXPECT_EQ(add(1, fragment_of(as_bytes(text), index, 4)), index == 1 ? text : "");
}

TEST_F(ReassemblyTest, RejectsForeignDamagedAndOversizedFragments) {
  Fragment of_fleet = half(1), damaged = half(1);
  of_fleet.fleet = true;
  damaged.data = as_bytes(text).first(damaged.data.size());
  add(1, half(0));
  EXPECT_EQ(add(2, half(1)), "");
  EXPECT_EQ(add(1, of_fleet), "");
  EXPECT_EQ(add(1, damaged), "");
  text.resize(65);
  add(1, half(0));
  EXPECT_EQ(add(1, half(1)), "");
}

TEST_F(ReassemblyTest, FullTableDropsTheOldestMessage) {
  for (std::uint16_t port = 0; port <= Reassembly::messages_max; ++port) add(port, half(0));
  EXPECT_EQ(add(1, half(1)), text);
  EXPECT_EQ(add(0, half(1)), "");
}

}  // namespace
}  // namespace starling
