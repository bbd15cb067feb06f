// Tests each threshold of the detector's decisions from both sides (core/detector/rules.h).
#include "core/detector/rules.h"

#include <gtest/gtest.h>

namespace starling::test {
namespace {

using namespace std::chrono_literals;

TEST(DetectorRules, MajorityCountsObserverAndTarget) {
  // Addresses in the cluster, and the voters that the observer must reach.
  for (const auto& [addresses, needed] :
       {std::pair(3u, 1u), {4u, 2u}, {5u, 2u}, {17u, 8u}, {18u, 9u}, {257u, 128u}}) {
    EXPECT_TRUE(is_majority({.voters = addresses - 2}, needed)) << addresses;
    EXPECT_FALSE(is_majority({.voters = addresses - 2}, needed - 1)) << addresses;
  }
}

TEST(DetectorRules, SampleMustExceedSixtyPercent) {
  for (const std::uint32_t voters : {255u, 256u}) {
    EXPECT_FALSE(has_majority({.voters = voters, .replied = 153, .sampled = true}));
    EXPECT_TRUE(has_majority({.voters = voters, .replied = 154, .sampled = true}));
  }
}

TEST(DetectorRules, MajorityIsPossibleUntilTooManyVotersAreSilent) {
  EXPECT_TRUE(may_have_majority({.voters = 15, .silent = 7}));
  EXPECT_FALSE(may_have_majority({.voters = 15, .silent = 8}));
  EXPECT_TRUE(may_have_majority({.voters = 0}));
}

// Returns facts that just suffice for a verdict.
QuorumFacts verdict_facts() {
  return {.tally = {.voters = 15, .replied = 8},
          .rounds = quorum_rounds_min,
          .rounds_min = quorum_rounds_min,
          .voters_current = true,
          .tcp_tried = true,
          .relays_settled = true,
          .majority_confirmed = true};
}

// Expects that the probe continues before round `rounds`, and then ends with `result`.
void expect_result_after(QuorumFacts facts, std::uint32_t rounds, QuorumResult result) {
  for (facts.rounds = 0; facts.rounds < rounds; ++facts.rounds)
    EXPECT_EQ(judge_quorum(facts), std::nullopt) << "round " << facts.rounds;
  EXPECT_EQ(judge_quorum(facts), result);
}

TEST(DetectorRules, VerdictNeedsMinimumRounds) {
  expect_result_after(verdict_facts(), quorum_rounds_min, QuorumResult::gone);
}

TEST(DetectorRules, VerdictNeedsConfirmedMajorityTcpPingAndSettledRelays) {
  for (const auto fact :
       {&QuorumFacts::majority_confirmed, &QuorumFacts::tcp_tried, &QuorumFacts::relays_settled}) {
    QuorumFacts facts = verdict_facts();
    facts.*fact = false;
    // A TCP ping that could not start is this node's limit, not evidence about the network.
    expect_result_after(facts, quorum_rounds_max,
                        facts.tcp_tried ? QuorumResult::inconclusive : QuorumResult::deferred);
  }
}

TEST(DetectorRules, ProbeWithoutRepliesIsInconclusive) {
  QuorumFacts facts = verdict_facts();
  facts.tally.replied = 0;
  facts.majority_confirmed = false;
  expect_result_after(facts, rounds_without_reply, QuorumResult::inconclusive);
}

TEST(DetectorRules, MinorityEndsEarlyOnlyIfMajorityIsImpossible) {
  QuorumFacts facts = verdict_facts();
  facts.majority_confirmed = false;
  facts.tally = {.voters = 15, .replied = 7, .silent = 7};
  expect_result_after(facts, rounds_without_majority, QuorumResult::no_majority);
  facts.tally.silent = 8;
  expect_result_after(facts, quorum_rounds_min, QuorumResult::no_majority);
}

TEST(DetectorRules, OutdatedVotersDeferTheProbe) {
  QuorumFacts facts = verdict_facts();
  facts.voters_current = facts.majority_confirmed = false;
  facts.tally = {.voters = 15, .replied = 1, .silent = 14};
  expect_result_after(facts, quorum_rounds_max, QuorumResult::deferred);
  facts.tally = {};  // an empty table that is outdated does not show a cluster of two
  expect_result_after(facts, rounds_without_reply, QuorumResult::deferred);
}

TEST(DetectorRules, ClusterOfTwoNeedsNoVoter) {
  QuorumFacts facts = verdict_facts();
  facts.tally = {};
  facts.majority_confirmed = false;
  expect_result_after(facts, quorum_rounds_min, QuorumResult::gone);
}

TEST(DetectorRules, ProcessExitNeedsOneReply) {
  QuorumFacts facts = verdict_facts();
  facts.process_exited = true;
  facts.majority_confirmed = false;
  facts.tally = {.voters = 15, .replied = 1, .silent = 14};
  expect_result_after(facts, quorum_rounds_min, QuorumResult::gone);
  facts.tally.replied = 0;
  expect_result_after(facts, rounds_without_reply, QuorumResult::inconclusive);
}

TEST(DetectorRules, TimeoutBecomesAtLeastTwiceTheSilence) {
  const Instant now{100s};
  for (const auto& [silence, count] : {std::pair(250ms, 0), {500ms, 1}, {1000ms, 2}}) {
    EXPECT_EQ(doublings_after({}, now, 1s, silence).count, count);
    EXPECT_EQ(doublings_after({}, now, 1s, silence + 1ns).count, count + 1);
  }
  EXPECT_EQ(doublings_after({}, now, 1s, 8s).count, doublings_max);
  EXPECT_EQ(doublings_after({}, now, 1s, 8s + 1ns).count, 0) << "an outage";
}

TEST(DetectorRules, DoublingsExpireOneAtATimeUnlessNeededAgain) {
  const Doublings before{2, Instant{100s}};
  const Instant expiry = before.needed_at + doubling_lifetime;
  EXPECT_EQ(doublings_after(before, expiry - 1ns, 1s, 1ms).count, 2);
  const Doublings lowered = doublings_after(before, expiry, 1s, 1ms);
  EXPECT_EQ(lowered.count, 1);
  EXPECT_EQ(lowered.needed_at, expiry);
  const Doublings renewed = doublings_after(before, expiry, 1s, 1s);
  EXPECT_EQ(renewed.count, 2);
  EXPECT_EQ(renewed.needed_at, expiry);
}

TEST(DetectorRules, HigherRoundTripIsSmoothedUpToTheDetectionTime) {
  EXPECT_EQ(round_trip_after(200ms, 1s, 199ms), 199ms);
  EXPECT_EQ(round_trip_after(200ms, 1s, 208ms), 201ms);
  EXPECT_EQ(round_trip_after(200ms, 1s, 1s), 300ms);
  EXPECT_EQ(round_trip_after(200ms, 1s, 1s + 1ns), 1s + 1ns);
}

TEST(DetectorRules, StepIsAtLeastOneRoundTrip) {
  EXPECT_EQ(effective_detect_time(1s, {}, 62'500us), 1s);
  EXPECT_EQ(effective_detect_time(1s, {}, 62'500us + 1ns), 2s);
  EXPECT_EQ(effective_detect_time(1s, {}, 500ms), 8s);
  EXPECT_EQ(effective_detect_time(1s, {}, 500ms + 1ns), 0s);
  EXPECT_EQ(effective_detect_time(1s, {.count = 2}, 1ms), 4s);
}

TEST(DetectorRules, PathIsLossyFromFourRetriesUntilNone) {
  EXPECT_FALSE(is_lossy(false, 0b10101));
  EXPECT_TRUE(is_lossy(false, 0b1010101));
  EXPECT_TRUE(is_lossy(true, 1u << 31));
  EXPECT_FALSE(is_lossy(true, 0));
}

}  // namespace
}  // namespace starling::test
