#include "core/cluster_time/ballots.h"

#include <gtest/gtest.h>

#include <vector>

namespace starling {
namespace {

using namespace std::chrono_literals;

std::vector<Ballot> ballots_of(std::initializer_list<std::pair<std::size_t, TimeLead>> groups) {
  std::vector<Ballot> ballots;
  for (const auto& [count, wall] : groups) ballots.insert(ballots.end(), count, {wall, 0s});
  return ballots;
}

TEST(Ballots, MajorityCountsTheSilentHostsAgainstIt) {
  const auto ballots = ballots_of({{1, 0s}, {1, 8h}, {1, 8h + 1s}});
  EXPECT_EQ(majority_of_clocks({ballots}), 8h + 1s);
  EXPECT_EQ(majority_of_clocks({.ballots = ballots, .silent = 1}), std::nullopt);
}

TEST(Ballots, SampleNeedsTwoThirds) {
  EXPECT_EQ(majority_of_clocks({ballots_of({{11, 0s}, {21, 8h}}), 0, true}), std::nullopt);
  EXPECT_EQ(majority_of_clocks({ballots_of({{10, 0s}, {22, 8h}}), 0, true}), 8h);
}

TEST(Ballots, UnsetClocksHaveNoVote) {
  const std::vector<Ballot> ballots{{std::nullopt}, {std::nullopt}, {5h}};
  EXPECT_EQ(majority_of_clocks({ballots}), 5h);
  EXPECT_EQ(majority_of_clocks({std::span(ballots).first(2)}), std::nullopt);
}

TEST(Ballots, TwoHostsChooseTheSameTime) {
  const Ballot young{0s, 0s, false, 1}, old{-8h, -8h, false, 60}, peer{1h, 1h, true, 0},
      twin{2h, 2h, false, 2};
  for (const auto& [winner, loser] : {std::pair{old, young}, {peer, old}, {twin, young}}) {
    EXPECT_EQ(median_of_times({std::vector{winner, loser}}), winner.cluster);
    EXPECT_EQ(median_of_times({std::vector{loser, winner}}), winner.cluster);
  }
}

TEST(Ballots, OneHostCannotPrevailWhileOthersAreSilentOrUnasked) {
  const std::vector<Ballot> ballots{{0s, 0s}, {8h, 8h, true, UINT32_MAX}};
  EXPECT_EQ(median_of_times({.ballots = ballots, .silent = 1}), 0s);
  EXPECT_EQ(median_of_times({.ballots = ballots, .sampled = true}), 0s);
  EXPECT_EQ(median_of_times({.ballots = ballots, .silent = 2}), std::nullopt);
}

}  // namespace
}  // namespace starling
