#include "core/swim/quorum_rules.h"

#include <gtest/gtest.h>

namespace starling {
namespace {

using std::chrono::milliseconds;

TEST(QuorumRules, ResultFollowsQuorumForEveryTally) {
  for (std::uint32_t voters = 0; voters <= voters_max; ++voters) {
    for (std::uint32_t there = 0; there <= voters; ++there) {
      const QuorumResult silent =
          quorum_verdict({.voters = voters, .there = there, .reached = false});
      EXPECT_EQ(quorum_verdict({.voters = voters, .there = there, .reached = true}),
                QuorumResult::alive)
          << "a target that acks is alive, regardless of the voters";
      EXPECT_NE(silent, QuorumResult::alive);
      EXPECT_EQ(silent == QuorumResult::gone, 2 * there >= voters && (voters < 16 || there >= 12))
          << there << " of " << voters;
      // More responsive voters never make the result inconclusive.
      if (there < voters && silent == QuorumResult::gone) {
        EXPECT_EQ(quorum_verdict({.voters = voters, .there = there + 1, .reached = false}),
                  QuorumResult::gone);
      }
    }
  }
}

TEST(QuorumRules, InconclusiveWhenNoVoterResponds) {
  for (std::uint32_t voters = 1; voters <= voters_max; ++voters) {
    EXPECT_EQ(quorum_verdict({.voters = voters, .there = 0, .reached = false}),
              QuorumResult::inconclusive);
  }
}

TEST(QuorumRules, GoneWithoutVoters) {
  EXPECT_EQ(quorum_verdict({}), QuorumResult::gone);
}

TEST(QuorumRules, CountingSeparatesLossyTargetFromLossyNetwork) {
  // Sixteen voters with five requests each. The arguments are the network's and the target's loss
  // rate.
  const auto seen = [](double network, double own) {
    const double one_way = 1 - network;
    const double round_trip = one_way * one_way;
    return QuorumTally{
        .voters = 16,
        .there = 16,
        .requests = 80,
        .replies = static_cast<std::uint32_t>(80 * round_trip),
        .acks = static_cast<std::uint32_t>(80 * round_trip * round_trip * (1 - own))};
  };
  for (const double network : {0.0, 0.05, 0.2}) {
    EXPECT_EQ(counted_quorum_verdict(seen(network, 0)), QuorumResult::alive) << network;
    EXPECT_EQ(counted_quorum_verdict(seen(network, 0.5)), QuorumResult::alive) << network;
    EXPECT_EQ(counted_quorum_verdict(seen(network, 0.8)), QuorumResult::lossy) << network;
    EXPECT_EQ(counted_quorum_verdict(seen(network, 1)), QuorumResult::gone) << network;
  }
  // Fewer acks never turn the result into alive. Without a quorum it is inconclusive.
  for (std::uint32_t acks = 0; acks < 80; ++acks) {
    const QuorumTally more{
        .voters = 16, .there = 14, .requests = 80, .replies = 70, .acks = acks + 1};
    QuorumTally fewer = more;
    fewer.acks = acks;
    if (counted_quorum_verdict(more) != QuorumResult::alive) {
      EXPECT_NE(counted_quorum_verdict(fewer), QuorumResult::alive);
    }
    fewer.there = 11;
    EXPECT_EQ(counted_quorum_verdict(fewer), QuorumResult::inconclusive);
  }
}

TEST(QuorumRules, VoterIsResponsiveAfterTwoSpacedAcks) {
  const Instant now{std::chrono::seconds(5)};
  Voter voter({IpAddress::v4(10, 0, 0, 1), 7946});
  EXPECT_FALSE(voter.there());
  voter.answered(now, milliseconds(30));
  EXPECT_FALSE(voter.there());
  voter.answered(now, milliseconds(30));
  voter.answered(now + milliseconds(29), milliseconds(30));
  EXPECT_FALSE(voter.there()) << "these acks are too close together";
  voter.answered(now + milliseconds(30), milliseconds(30));
  EXPECT_TRUE(voter.there());
  voter.answered(now + milliseconds(31), milliseconds(30));
  EXPECT_TRUE(voter.there());
}

}  // namespace
}  // namespace starling
