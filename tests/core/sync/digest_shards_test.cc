// A sharded node reconciles its table with a peer. Both tables must end up equal.
#include "core/sync/digest_shards.h"

#include <gtest/gtest.h>

#include "tests/support/node_pair.h"
#include "tests/support/sync_cookie.h"
#include "wire/sync.h"

namespace starling::test {
namespace {

using std::chrono::seconds;

class RandomDifferences : public testing::TestWithParam<std::uint64_t> {};

// One shard against three, with rows that are missing or newer on one side. The differences range
// from a few rows, which the opening decodes, to thousands, which are streamed.
TEST_P(RandomDifferences, ConvergeToEqualTables) {
  Rng rng(GetParam());
  NodePair pair({.shards_a = 1,
                 .shards_b = 3,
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

// A peer's message may arrive at any shard, and every shard can read the node's root.
TEST(DigestShards, EveryShardRespondsWithNodeRoot) {
  ShardedNode node(NodePair::options_at("a", 1), 3);
  NodePair::add_members(node, 0, 100);
  const Stats stats = node.stats();
  ASSERT_EQ(stats.digest_count, 101u);
  const SyncCookie cookie = cookie_of(node);
  for (std::size_t shard = 0; shard < 3; ++shard) {
    EXPECT_EQ(cookie_of(node, shard), cookie) << "all shards must issue the same cookie";
    std::array<std::byte, 64> buffer;
    Writer out(buffer);
    encode({.exchange = ExchangeId{7}, .cookie = cookie}, SyncFinished{.serial = 3}, out);
    node.receive(shard, out.written());
    bool answered = false;
    for (const SentPacket& packet : node.take_packets()) {
      const auto message = decode_sync(Bytes(packet.messages.at(0)).subspan(1));
      ASSERT_TRUE(message.has_value());
      const auto& finished = std::get<SyncFinished>(message->body);
      EXPECT_EQ(finished.serial, 3);
      EXPECT_EQ(finished.root, stats.digest_root);
      EXPECT_EQ(finished.count, stats.digest_count);
      answered = true;
    }
    EXPECT_TRUE(answered) << shard;
  }
}

// A peer that requests all advertised pages of a range receives every row once.
TEST(DigestShards, PagesOfAllShardsContainEachRowOnce) {
  ShardedNode node(NodePair::options_at("a", 1), 3);
  NodePair::add_members(node, 0, 700);
  const SyncCookie cookie = cookie_of(node);
  std::set<std::string> names;
  std::size_t rows = 0;
  std::uint32_t pages = 1;
  for (std::uint16_t page = 0; page < pages; ++page) {
    ASSERT_LT(page, 64);
    node.take_packets();
    std::array<std::byte, 64> buffer;
    Writer out(buffer);
    encode({.exchange = ExchangeId{7}, .cookie = cookie},
           SyncRangeRequest{.first_bucket = 0, .buckets = 4096, .page = page, .sum = 0}, out);
    node.receive(page % 3, out.written());
    const std::vector<SentPacket> packets = node.take_packets();
    ASSERT_EQ(packets.size(), 1u);
    const auto message = decode_sync(Bytes(packets[0].messages.at(0)).subspan(1));
    ASSERT_TRUE(message.has_value());
    const auto& records = std::get<SyncRecords>(message->body);
    EXPECT_EQ(records.range.page, page);
    pages = std::max(pages, records.range.last_page + 1u);
    SyncRecordReader reader(records.records);
    for (SyncRecord record; reader.next(record); ++rows) names.emplace(record.name);
  }
  EXPECT_GT(pages, 3u);
  EXPECT_EQ(rows, 701u);
  EXPECT_EQ(names.size(), 701u);
}

// Each record is applied by its owner, which replies if its row is newer.
TEST(DigestShards, RecordsAreForwardedToOwner) {
  ShardedNode node(NodePair::options_at("a", 1), 4);
  NodePair::add_members(node, 0, 20, 9);
  const SyncCookie cookie = cookie_of(node);
  node.take_packets();
  std::array<std::byte, 1400> buffer;
  Writer out(buffer);
  encode({.exchange = ExchangeId{7}, .cookie = cookie}, SyncRecords{}, out);
  SyncRecordWriter writer(out);
  std::vector<std::string> names;
  for (int i = 0; i < 40; ++i) names.push_back("member-" + std::to_string(i));
  for (const std::string& name : names) {
    ASSERT_TRUE(writer.add({.name = name,
                            .incarnation = Incarnation{5},
                            .endpoint = {IpAddress::v4(10, 0, 0, 9), 7946},
                            .status_time = LamportTime{1}}));
  }
  node.receive(2, out.written());
  EXPECT_EQ(node.stats().digest_count, 41u);
  EXPECT_EQ(node.stats().counters.sync_rows_in, 40u);
  std::set<std::string> replied;
  for (const SentPacket& packet : node.take_packets()) {
    const auto message = decode_sync(Bytes(packet.messages.at(0)).subspan(1));
    ASSERT_TRUE(message.has_value());
    const auto& records = std::get<SyncRecords>(message->body);
    EXPECT_TRUE(records.reply());
    SyncRecordReader reader(records.records);
    for (SyncRecord record; reader.next(record);) {
      EXPECT_EQ(record.incarnation, Incarnation{9});
      replied.emplace(record.name);
    }
  }
  EXPECT_EQ(replied.size(), 20u) << "the rows that are newer locally";
}

}  // namespace
}  // namespace starling::test
