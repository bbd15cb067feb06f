#include "node/member/direct/reassembly.h"

#include <gtest/gtest.h>

namespace starling::member {
namespace {

const std::string first_half = "\xfeID-1hel", second_half = "\xffID-1lo";

events::DirectMessage fragment_from(std::uint16_t port, std::string_view content,
                                    bool proven = false) {
  return {
      .at = {IpAddress::v4(127, 0, 0, 1), port}, .proven = proven, .content = as_bytes(content)};
}

TEST(DirectReassembly, JoinsHalvesOnceInEitherOrder) {
  DirectReassembly reassembly;
  EXPECT_FALSE(reassembly.add(fragment_from(1, first_half)));
  EXPECT_EQ(reassembly.add(fragment_from(1, second_half)), "hello");
  EXPECT_FALSE(reassembly.add(fragment_from(1, second_half)));
  EXPECT_EQ(reassembly.add(fragment_from(1, first_half)), "hello");
}

TEST(DirectReassembly, DoesNotJoinUnrelatedFragments) {
  DirectReassembly reassembly;
  EXPECT_FALSE(reassembly.add(fragment_from(1, first_half)));
  EXPECT_FALSE(reassembly.add(fragment_from(1, first_half)));
  EXPECT_FALSE(reassembly.add(fragment_from(2, second_half)));
  EXPECT_FALSE(reassembly.add(fragment_from(1, second_half, true)));
  EXPECT_FALSE(reassembly.add(fragment_from(1, "\xffID-2lo")));
}

TEST(DirectReassembly, FullTableDropsOldestFragment) {
  DirectReassembly reassembly;
  for (std::uint16_t port = 0; port <= DirectReassembly::waiting_max; ++port)
    reassembly.add(fragment_from(port, first_half));
  EXPECT_TRUE(reassembly.add(fragment_from(1, second_half)));
  EXPECT_FALSE(reassembly.add(fragment_from(0, second_half)));
}

TEST(DirectReassembly, RejectsEmptyAndOversizedFragments) {
  EXPECT_FALSE(DirectReassembly::is_fragment(as_bytes("\xfeID-1")));
  EXPECT_TRUE(DirectReassembly::is_fragment(as_bytes("\xfeID-1" + std::string(605, 'x'))));
  EXPECT_FALSE(DirectReassembly::is_fragment(as_bytes("\xfeID-1" + std::string(606, 'x'))));
}

}  // namespace
}  // namespace starling::member
