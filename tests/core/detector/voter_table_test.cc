// Tests the sample of addresses and the table of voters (core/detector/voter_table.h).
#include "core/detector/voter_table.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "tests/support/peer_messages.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

VoterSample sample_of(std::initializer_list<std::uint64_t> ranks) {
  VoterSample sample;
  for (const std::uint64_t rank : ranks) sample.add({.rank = rank});
  return sample;
}

// Sends the voter `count` requests that are far enough apart. Returns the time of the last.
Instant request_repeatedly(VoterTable& table, std::uint32_t voter, int count) {
  Instant now{100s};
  for (int i = 0; i < count; ++i) table.record_request(voter, now += VoterTable::attempt_interval);
  return now;
}

TEST(VoterRank, DependsOnPortAndKeyButNotOnAddressEncoding) {
  const IpAddress address = IpAddress::v4(10, 0, 0, 1);
  const std::uint64_t rank = rank_of({address, 7946}, 1);
  EXPECT_EQ(rank_of({mapped_into_16(address), 7946}, 1), rank);
  EXPECT_NE(rank_of({address, 7947}, 1), rank);
  EXPECT_NE(rank_of({address, 7946}, 2), rank);
}

TEST(VoterSample, IsSampledOnlyAfterDroppingAnAddress) {
  for (const std::uint64_t extra : {1u, 301u, 1'000u}) {
    VoterSample sample;
    for (int twice = 0; twice < 2; ++twice) {
      for (std::uint64_t i = voters_max; i > 0; --i) sample.add({.rank = 2 * i});
    }
    EXPECT_FALSE(sample.sampled());
    sample.add({.rank = extra});
    EXPECT_TRUE(sample.sampled());
    ASSERT_EQ(sample.addresses().size(), voters_max);
    EXPECT_TRUE(std::ranges::is_sorted(sample.addresses(), {}, &RankedAddress::rank));
    EXPECT_EQ(sample.addresses().back().rank, extra == 1'000 ? 512u : 510u);
  }
}

TEST(VoterTable, RemainingVoterKeepsIndexAndHistory) {
  VoterTable table;
  table.load(sample_of({10, 20, 30}));
  request_repeatedly(table, 0, VoterTable::attempts_max);
  const Instant now = request_repeatedly(table, 1, VoterTable::attempts_max);
  const VoterSet removed = table.load(sample_of({20, 40}));
  EXPECT_TRUE(removed.contains(0) && !removed.contains(1) && removed.contains(2));
  EXPECT_EQ(table.end(), 2u);
  EXPECT_EQ(table.address(0).rank, 40u);
  EXPECT_FALSE(table.is_silent(0, now));
  EXPECT_TRUE(table.is_silent(1, now));
}

TEST(VoterTable, FullTableCanBeReplacedEntirely) {
  VoterTable table;
  for (const std::uint64_t first : {1'000u, 1u}) {
    VoterSample sample;
    for (std::uint64_t i = 0; i < voters_max; ++i) sample.add({.rank = first + i});
    EXPECT_EQ(table.load(sample).contains(voters_max - 1), first == 1);
    EXPECT_EQ(table.tally({}, 0, {}).voters, voters_max);
  }
}

TEST(VoterTable, VoterIsSilentFromLastAttemptUntilReplyOrLifetime) {
  VoterTable table;
  table.load(sample_of({10}));
  const Instant before = request_repeatedly(table, 0, VoterTable::attempts_max - 1);
  const Instant now = before + VoterTable::attempt_interval;
  table.record_request(0, now - 1ns);
  EXPECT_FALSE(table.is_silent(0, now)) << "close requests are one attempt";
  table.record_request(0, now);
  EXPECT_TRUE(table.is_silent(0, now + VoterTable::silence_lifetime - 1ns));
  EXPECT_FALSE(table.is_silent(0, now + VoterTable::silence_lifetime));
  table.record_reply(0);
  EXPECT_FALSE(table.is_silent(0, now));
}

TEST(VoterTable, RetryIsPendingForThreeQuartersOfAStep) {
  VoterTable table;
  table.load(sample_of({10, 20}));
  EXPECT_FALSE(table.is_being_retried(0, request_repeatedly(table, 0, 1), 100ms));
  const Instant now = request_repeatedly(table, 1, 2);
  EXPECT_TRUE(table.is_being_retried(1, now + 75ms - 1ns, 100ms));
  EXPECT_FALSE(table.is_being_retried(1, now + 75ms, 100ms));
}

TEST(VoterTable, TallyExcludesTargetAndCountsEachVoterOnce) {
  VoterTable table;
  table.load(sample_of({10, 20, 30, 40}));
  Instant now;
  for (const std::uint32_t voter : {0u, 1u, 2u})
    now = request_repeatedly(table, voter, VoterTable::attempts_max);
  VoterSet replied;
  replied.insert(0);
  replied.insert(1);
  const QuorumTally tally = table.tally(now, 10, replied);
  EXPECT_EQ(tally.voters, 3u);
  EXPECT_EQ(tally.replied, 1u);
  EXPECT_EQ(tally.silent, 1u);
}

}  // namespace
}  // namespace starling::test
