// A sharded node reconciles its table with a peer. Both tables must end up equal.
#include "core/sync/member_pull.h"

#include <gtest/gtest.h>

#include "tests/support/node_pair.h"
#include "tests/support/sanitized.h"

namespace starling::test {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

class RandomDifferences : public testing::TestWithParam<std::uint64_t> {};

// One shard against three or eight, with rows that are missing or newer on one side. The
// differences range from a few rows to thousands.
TEST_P(RandomDifferences, ConvergeToEqualTables) {
  Rng rng(GetParam());
  NodePair pair({.shards_a = 1,
                 .shards_b = GetParam() % 3 == 0 ? 8u : 3u,
                 .loss = rng.chance(0.3) ? 0.05 : 0,
                 .seed = rng.next(),
                 .added_members_respond = true});
  const std::array<std::uint32_t, 4> bounds{4, 40, 400, 1500};
  const std::uint32_t bound = bounds[GetParam() % bounds.size()];
  std::size_t name = 0;
  const auto some = [&] { return 1 + rng.below(bound); };
  const std::size_t common = 100 + rng.below(1'500);
  NodePair::add_members(pair.a, name, common);
  NodePair::add_members(pair.b, name, common);
  name += common;
  for (ShardedNode* node : {&pair.a, &pair.b}) {
    const std::size_t lacking = some();
    NodePair::add_members(*node, name, lacking);
    name += lacking;
    const std::size_t newer = std::min<std::size_t>(some(), common / 2);
    NodePair::add_members(*node, rng.below(static_cast<std::uint32_t>(common - newer)), newer,
                          2 + rng.below(5));
  }
  ASSERT_FALSE(pair.equal());
  for (int tries = 0; tries < 20 && !pair.equal(); ++tries) pair.run(seconds(1));
  EXPECT_TRUE(pair.equal());
  const Stats a = pair.a.stats(), b = pair.b.stats();
  EXPECT_EQ(a.members_alive, name + 2);
  EXPECT_EQ(b.members_alive, name + 2);
  EXPECT_EQ(b.counters.shard_messages_dropped, 0u);
}
INSTANTIATE_TEST_SUITE_P(Seeds, RandomDifferences, testing::Range<std::uint64_t>(1, 25));

// The round trip in milliseconds, and the loss in each direction.
class ChurningTable : public testing::TestWithParam<std::tuple<int, double>> {};

// The table changes 1,000 times per second. One pull must join it, and one must repair 1,000 rows.
TEST_P(ChurningTable, JoinAndRepairComplete) {
  constexpr std::uint32_t rows = sanitized ? 10'000 : 100'000;
  const auto [round_trip, loss] = GetParam();
  NodePair pair({.loss = loss,
                 .added_members_respond = true,
                 .members_max = rows + 2'000,
                 .gossip_lost = true,
                 .delay = milliseconds(round_trip / 2 - 1)});
  Rng rng(1);
  std::uint32_t changes = 1, added = 0;
  for (const std::uint32_t missing : {rows, 1'000U}) {
    NodePair::add_members(pair.a, std::exchange(added, added + missing), missing);
    const std::uint64_t earlier = pair.b.stats().counters.syncs_started;
    while (changes % 16 != 0 || pair.b.stats().counters.syncs_completed <= earlier) {
      ASSERT_LT(++changes, 120'000U);
      NodePair::add_members(pair.a, rng.below(rows), 1, changes);
      pair.run(milliseconds(1));
    }
    EXPECT_EQ(pair.b.stats().members_alive, added + 2);
  }
  EXPECT_EQ(pair.b.stats().counters.syncs_failed, 0U);
}
INSTANTIATE_TEST_SUITE_P(Links, ChurningTable,
                         testing::Combine(testing::Values(2, 100), testing::Values(0.0, 0.1)));

class InterruptedJoin : public testing::Test {
 protected:
  InterruptedJoin() {
    NodePair::add_members(pair.a, 0, 8'000);
    pair.b.command({.what = commands::Join{.at = pair.a.options().advertise}});
    for (int i = 0; i < 1'000 && pair.b.stats().counters.sync_rows_in == 0; ++i)
      pair.run(milliseconds(1));
  }
  NodePair pair{{.shards_b = 2, .streams = true, .acquainted = false, .push_pull_interval = {}}};
};

TEST_F(InterruptedJoin, TableLoadsOnlyAfterThePeerReturns) {
  pair.link.loss = 1;
  pair.link.streams = false;
  pair.run(seconds(10));
  EXPECT_EQ(pair.b.stats().counters.syncs_failed, 1U);
  EXPECT_TRUE(pair.b.stats().table_loading);
  pair.link.loss = 0;
  pair.run(seconds(2));
  EXPECT_FALSE(pair.b.stats().table_loading);
  EXPECT_EQ(pair.b.stats().members_alive, 8'002U);
}

TEST(MemberPull, LoadIsReportedBehindTheRowsOfEachShard) {
  NodePair pair({.shards_a = 1,
                 .shards_b = 3,
                 .streams = true,
                 .acquainted = false,
                 .push_pull_interval = {},
                 .configure = [](EngineOptions& options) {
                   options.state_limits.nodes_max = 100;  // a sample of any size is a sample
                 }});
  NodePair::add_members(pair.a, 0, 900);
  pair.link.events_kept = true;
  pair.b.command({.what = commands::Join{.at = pair.a.options().advertise}});
  pair.run(seconds(1));
  std::size_t joined = 0, shards = 0;
  for (const CapturedEvent& event : pair.b.take_events()) {
    joined += event.is<events::Member>() && event.name().starts_with("member-");
    if (!event.is<events::JoinProgress>()) continue;
    const auto progress = *event.as<events::JoinProgress>();
    shards |= progress.loads_reported << progress.shard;
    if (shards == 0b111) break;
  }
  EXPECT_EQ(shards, 0b111U);
  EXPECT_EQ(joined, 900U);
}

TEST(MemberPull, JoinToAGatewaySurvivesLossAndAKeyRotation) {
  constexpr std::uint32_t hosted = 8'000;
  const Bytes old_key = as_bytes("0123456789abcdef"), new_key = as_bytes("fedcba9876543210");
  NodePair pair({.shards_a = 1,
                 .shards_b = 2,
                 .streams = true,
                 .acquainted = false,
                 .push_pull_interval = {},
                 .delay = milliseconds(20),
                 .configure = [&](EngineOptions& options) {
                   options.capacity.hosted_max = hosted + 1;
                   for (const Bytes key : {old_key, new_key})
                     CHECK(options.keyring.add(*AesKey::from(key)).has_value());
                 }});
  for (std::uint32_t i = 0; i < hosted; ++i) {
    pair.a.command({.what = commands::Host{pair.a.options().advertise, std::to_string(i)}});
    pair.a.take_events();
  }
  pair.b.command({.what = commands::Join{.at = pair.a.options().advertise}});
  for (int i = 0; i < 1'000 && pair.b.stats().counters.sync_rows_in == 0; ++i)
    pair.run(milliseconds(1));
  pair.link.loss = 0.3;
  using enum commands::ChangeKeys::Change;
  for (const commands::ChangeKeys step : {commands::ChangeKeys{use, new_key}, {remove, old_key}}) {
    for (ShardedNode* node : {&pair.a, &pair.b}) {
      node->command({.what = step});
      pair.run(milliseconds(5));
    }
  }
  ASSERT_TRUE(pair.b.stats().table_loading);
  for (int i = 0; i < 300 && pair.b.stats().table_loading; ++i) pair.run(milliseconds(100));
  EXPECT_EQ(pair.b.stats().members_alive, hosted + 2);
  EXPECT_EQ(pair.b.stats().counters.syncs_failed, 0U);
}

TEST(MemberPull, GatewayThatJoinsLoadsAtOnceAndLeavesAnEstablishedSeedLoaded) {
  for (const bool established : {false, true}) {
    NodePair pair(
        {.streams = true,
         .acquainted = false,
         .push_pull_interval = {},
         .configure = [](EngineOptions& options) { options.capacity.hosted_max = 5'001; }});
    for (int i = 0; i < 5'000; ++i) {
      pair.a.command({.what = commands::Host{pair.a.options().advertise, std::to_string(i)}});
      pair.a.take_events();
    }
    if (established) pair.b.command({.what = commands::Establish{}});
    pair.a.command({.what = commands::Join{.at = pair.b.options().advertise}});
    bool seed_loaded_again = false;
    for (int i = 0; i < 1'000; ++i) {
      pair.run(milliseconds(1));
      seed_loaded_again |= pair.b.stats().table_loading;
    }
    EXPECT_EQ(seed_loaded_again, !established);
    EXPECT_FALSE(pair.a.stats().table_loading || pair.b.stats().table_loading);
    EXPECT_EQ(pair.b.stats().members_alive, 5'002U);
  }
}

TEST(MemberPull, GatewaysPullFromEachOtherAtTheSameTime) {
  NodePair pair({.streams = true,
                 .acquainted = false,
                 .push_pull_interval = {},
                 .members_max = 10'002,
                 .delay = milliseconds(5),
                 .configure = [](EngineOptions& options) { options.capacity.hosted_max = 5'001; }});
  for (int i = 0; i < 10'000; ++i) {
    ShardedNode& node = i % 2 == 0 ? pair.a : pair.b;
    node.command({.what = commands::Host{node.options().advertise, std::to_string(i)}});
    node.take_events();
  }
  pair.b.command({.what = commands::Establish{}});
  pair.a.command({.what = commands::Join{.at = pair.b.options().advertise}});
  for (int i = 0; i < 5'000 && pair.a.stats().counters.syncs_completed == 0; ++i)
    pair.run(milliseconds(1));
  EXPECT_EQ(pair.a.stats().members_alive, 10'002U);
  EXPECT_GT(pair.b.stats().counters.sync_rows_in, 0U);
}

TEST(MemberPull, NodesThatLoadFromEachOtherBecomeLoaded) {
  NodePair pair({.added_members_respond = true,
                 .streams = true,
                 .acquainted = false,
                 .push_pull_interval = {}});
  NodePair::add_members(pair.a, 0, 3'000);
  NodePair::add_members(pair.b, 3'000, 3'000);
  pair.a.command({.what = commands::Join{.at = pair.b.options().advertise}});
  pair.b.command({.what = commands::Join{.at = pair.a.options().advertise}});
  pair.run(seconds(3));
  for (ShardedNode* node : {&pair.a, &pair.b}) {
    EXPECT_EQ(node->stats().members_alive, 6'002U);
    EXPECT_FALSE(node->stats().table_loading);
  }
}

TEST(MemberPull, PagesThatAShardQueueDropsAreRequestedAgain) {
  NodePair pair({.shards_b = 2,
                 .streams = true,
                 .acquainted = false,
                 .push_pull_interval = {},
                 .delay = milliseconds(5),
                 .configure = [](EngineOptions& options) {
                   options.capacity.shard_queue_bytes = 256 << 10;
                 }});
  NodePair::add_members(pair.a, 0, 8'000);
  pair.b.command({.what = commands::Join{.at = pair.a.options().advertise}});
  for (int i = 0; i < 1'000 && pair.b.stats().counters.sync_rows_in == 0; ++i)
    pair.run(milliseconds(1));
  pair.b.stalled_shard = 0;
  for (int i = 0; i < 20'000; ++i)
    pair.b.receive_message(1, Suspect{.node = "unknown-" + std::to_string(i), .from = "a"});
  pair.run(milliseconds(15));
  pair.b.stalled_shard.reset();
  pair.run(seconds(2));
  const Stats stats = pair.b.stats();
  EXPECT_GT(stats.counters.shard_messages_dropped, 0U);
  EXPECT_LT(stats.counters.sync_bytes_in + 1'000, pair.a.stats().counters.sync_bytes_out);
  EXPECT_EQ(stats.counters.syncs_started, 1U);
  EXPECT_EQ(stats.members_alive, 8'002U);
}

TEST(MemberPull, LoadReplacesThePullThatAnotherPeerHasInvited) {
  NodePair pair({.streams = true, .acquainted = false, .push_pull_interval = {}});
  NodePair::add_members(pair.a, 0, 3'000);
  DigestSummaryBuffer buffer;
  const Bytes summary =
      write_digest_summary({.root = 1, .count = 1, .cookie = SyncCookie{1}}, buffer);
  Scratch scratch;
  pair.b.receive_message(0, Ping{.node = "b", .digest_summary = summary});
  const ByteVector ack = pair.b.take_messages(MessageType::ack).at(0);
  const auto theirs = read_digest_summary(decode_ack(body_of(ack), scratch)->digest_summary);
  pair.b.receive_message(0, SyncMessage{.cookie = theirs->cookie, .body = PullInvitation{}});
  const ByteVector ping = pair.b.take_messages(MessageType::ping).at(0);
  pair.b.receive_message(
      0, Ack{.sequence = decode_ping(body_of(ping), scratch)->sequence, .digest_summary = summary});
  ASSERT_EQ(pair.b.stats().counters.syncs_started, 1U);
  pair.b.command({.what = commands::Join{.at = pair.a.options().advertise}});
  pair.run(Pull::silence_max / 2);
  EXPECT_EQ(pair.b.stats().members_alive, 3'002U);
  EXPECT_FALSE(pair.b.stats().table_loading);
}

TEST(MemberPull, FullTableCompletesItsPulls) {
  NodePair pair({.added_members_respond = true, .members_max = 2'000});
  NodePair::add_members(pair.a, 0, 1'900);
  NodePair::add_members(pair.b, 2'000, 1'900);
  pair.run(seconds(3));
  const Counters counted = pair.b.stats().counters;
  EXPECT_GT(counted.members_refused, 0U);
  EXPECT_GT(counted.syncs_completed, 0U);
  EXPECT_LT(counted.syncs_started, 8U) << "two per interval";
}

TEST(MemberPull, ReportsTheDeparturesOfListedMembersOnly) {
  NodePair pair({.added_members_respond = true, .gossip_lost = true});
  NodePair::add_members(pair.a, 0, 101);
  NodePair::add_members(pair.b, 0, 100);
  for (const char* name : {"member-5", "member-100"})
    pair.a.receive_message(0, dead(name, 1, name));
  pair.run(seconds(3));
  EXPECT_EQ(pair.b.stats().members_alive, 101U);
  EXPECT_EQ(pair.b.stats().counters.sync_rows_in, 1U);
}

// A leave intent is gossiped once. A node that missed it learns of the leave in a later comparison.
class LeftSync : public testing::TestWithParam<std::uint32_t> {};

TEST_P(LeftSync, CorrectsFailedToLeftAfterMissedIntent) {
  NodePair pair({.shards_a = GetParam(),
                 .shards_b = GetParam(),
                 .added_members_respond = true,
                 .intents_lost = true});
  NodePair::add_members(pair.a, 0, 1'200);
  NodePair::add_members(pair.b, 0, 1'200);
  pair.a.receive(0, user_datagram(LeaveIntent{.time = LamportTime{7}, .node = "member-5"}));
  for (ShardedNode* node : {&pair.a, &pair.b}) {
    node->receive_message(0, dead("member-5", 1, node == &pair.a ? "member-5" : "member-6"));
  }
  ASSERT_EQ(pair.a.stats().members_left, 1u);
  ASSERT_EQ(pair.b.stats().members_failed, 1u);
  pair.run(seconds(60));
  EXPECT_EQ(pair.b.stats().members_left, 1u);
  EXPECT_EQ(pair.b.stats().members_failed, 0u);
  EXPECT_EQ(pair.b.stats().counters.suspicions_started, 0u);
}
INSTANTIATE_TEST_SUITE_P(Shards, LeftSync, testing::Values(1u, 2u, 4u));

}  // namespace
}  // namespace starling::test
