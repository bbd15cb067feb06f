#include "sim/lab/walks.h"

#include <gtest/gtest.h>

#include <vector>

namespace starling::sim::lab {
namespace {

TEST(LabWalks, VisitEveryOtherMemberOnce) {
  for (const std::uint32_t members : {2u, 3u, 7u, 64u, 1'000u}) {
    const Walks walks(members, 5);
    for (const std::uint32_t member : {0u, 1u, members / 2, members - 1}) {
      std::vector<int> visits(members);
      for (std::uint32_t step = 0; step < members - 1; ++step) ++visits[walks.target(member, step)];
      for (std::uint32_t other = 0; other < members; ++other) {
        EXPECT_EQ(visits[other], other == member ? 0 : 1) << members;
      }
    }
  }
}

TEST(LabWalks, VisitMembersUniformly) {
  constexpr std::uint32_t members = 100;
  std::vector<double> visits(members);
  for (std::uint64_t seed = 0; seed < 200; ++seed) {
    const Walks walks(members, seed);
    for (std::uint32_t member = 0; member < members; ++member) {
      for (std::uint32_t step = 0; step < 5; ++step) ++visits[walks.target(member, step)];
    }
  }
  // Expect 1000 visits each, within six standard deviations.
  for (const double count : visits) EXPECT_NEAR(count, 1'000, 190);
}

}  // namespace
}  // namespace starling::sim::lab
