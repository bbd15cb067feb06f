// Two shards of one node, with separate rows and a combined digest.
#include "core/sync/shard_records.h"

#include <gtest/gtest.h>

#include "core/membership/membership.h"
#include "core/membership/status.h"
#include "core/shard/shard_messages_in.h"
#include "core/state/row_digest.h"
#include "tests/support/bare_shard.h"
#include "tests/support/lone_node.h"
#include "tests/support/peer_messages.h"

namespace starling::test {
namespace {

EngineOptions two_shards() {
  EngineOptions options = LoneNode::options_named("me");
  options.shards = 2;
  options.capacity.members_max = 1'024;
  options.capacity.streams_max = 4;
  return options;
}

class ShardRecordsTest : public testing::Test {
 protected:
  static constexpr std::size_t ring_bytes = 1 << 20;
  const EngineOptions options = two_shards();
  ArenaBlock memory{NodeView::footprint(2, options.capacity.hosted_max) +
                    shard_queues_footprint(2, ring_bytes) + 4096};
  NodeView view{memory.arena(), 2, options.capacity.hosted_max};
  std::vector<ShardQueues> shard_queues = make_shard_queues(memory.arena(), 2, ring_bytes);
  BareShard front_shard = shard(0), back_shard = shard(1);
  ShardState& front = front_shard.state();
  ShardState& back = back_shard.state();
  const Endpoint peer{IpAddress::v4(127, 0, 0, 9), 7946};
  const Instant now{std::chrono::seconds(5)};

  BareShard shard(std::uint8_t id) {
    return BareShard(
        options,
        {.id = ShardId{id}, .shards = 2, .view = &view, .queues = std::move(shard_queues[id])});
  }
  // Applies a record on the shard that owns it.
  void apply(const std::string& name) {
    const MemberRecord record{.name = name,
                              .hash = hash_name(name),
                              .incarnation = Incarnation{1},
                              .endpoint = peer,
                              .status_time = LamportTime{3}};
    for (BareShard* node : {&front_shard, &back_shard}) {
      ShardRecords records(node->sync(), now);
      if (records.owns(record.hash)) records.apply(record, peer);
    }
  }
};

// A node that shows a member as failed asks whether it has left. The response affects only the Serf
// layer.
TEST_F(ShardRecordsTest, FindsLeftMemberAfterMemberlistRemovedIt) {
  const std::string name = "gone";
  apply(name);
  for (BareShard* node : {&front_shard, &back_shard}) {
    ShardRecords records(node->sync(), now);
    const NameHash hash = hash_name(name);
    EXPECT_FALSE(records.find_left(hash, name)) << "the member is alive";
    if (!records.owns(hash)) continue;
    apply_leave_intent(node->membership(), now, {.time = LamportTime{9}, .node = name});
    apply_dead(node->membership(), now, dead(name, 1, name), 0);
    node->state().members.listed(*node->state().members.find(hash, name)) = false;
    const std::optional<MemberRecord> left = records.find_left(hash, name);
    ASSERT_TRUE(left);
    EXPECT_EQ(left->state, MemberState::left);
    EXPECT_EQ(left->status_time, LamportTime{9});
    EXPECT_EQ(left->incarnation, Incarnation{0});
  }
}

TEST_F(ShardRecordsTest, ShareDigestButOwnSeparateRows) {
  for (int i = 0; i < 200; ++i) apply("member-" + std::to_string(i));
  EXPECT_EQ(ShardRecords(front_shard.sync(), now).digest().root(),
            ShardRecords(back_shard.sync(), now).digest().root());
  std::size_t rows = 0;
  Root root;
  for (BareShard* node : {&front_shard, &back_shard}) {
    ShardRecords records(node->sync(), now);
    EXPECT_EQ(records.digest().count(), 200u);
    std::size_t own = 0;
    auto visit = [&](const MemberRecord& record) {
      EXPECT_TRUE(records.owns(record.hash));
      EXPECT_EQ(record.status_time, LamportTime{3});
      EXPECT_TRUE(records.find(record.hash, record.name).has_value());
      root.sum += digest_term_of(records.digest().key(), record).weight;
      ++root.count;
      ++own;
      return true;
    };
    records.for_each_in_buckets(Bucket{0}, bucket_count, RecordVisitor(visit));
    EXPECT_GT(own, 50u);
    rows += own;
  }
  EXPECT_EQ(rows, 200u);
  EXPECT_EQ(ShardRecords(front_shard.sync(), now).digest().root(), root);
}

TEST_F(ShardRecordsTest, RequestsForeignRowsFromOwner) {
  std::vector<Symbol> symbols;
  for (std::uint64_t i = 0; i < 60; ++i) symbols.push_back(Symbol{i << 58 | i});
  ShardRecords records(front_shard.sync(), now);
  const std::span<const Symbol> own =
      records.keep_owned(symbols, {.exchange = ExchangeId{4}}, peer);
  EXPECT_GT(own.size(), 10u);
  EXPECT_LT(own.size(), 50u);
  EXPECT_TRUE(std::ranges::is_sorted(own));
  for (const Symbol symbol : own) {
    EXPECT_EQ(front.buckets.owner(bucket_of(symbol)), front.id);
  }
  EXPECT_EQ(front.counters.shard_messages_sent, 1u);
  std::size_t asked = 0;
  back.queues.drain(10, [&](ShardId from, Bytes record) {
    const sync_messages::Any shard_message = sync_messages::Codec::read(record);
    EXPECT_EQ(from, front.id);
    const auto& part = std::get<sync_messages::SyncPart>(shard_message);
    EXPECT_EQ(part.from, peer);
    const auto message = decode_sync(part.message.subspan(1));
    ASSERT_TRUE(message.has_value());
    EXPECT_TRUE(message->header.from_responder)
        << "the header must look like a request from the peer";
    const SyncSymbols requested = std::get<SyncWant>(message->body).symbols;
    for (std::size_t i = 0; i < requested.size(); ++i) {
      EXPECT_EQ(back.buckets.owner(bucket_of(Symbol{requested[i]})), back.id);
    }
    asked += requested.size();
  });
  EXPECT_EQ(asked + own.size(), 60u);
}

TEST_F(ShardRecordsTest, ServesPagesRoundRobin) {
  const ShardRecords first(front_shard.sync(), now), second(back_shard.sync(), now);
  EXPECT_EQ(first.page_share_of(Bucket{0}, bucket_count).position, 0u);
  EXPECT_EQ(second.page_share_of(Bucket{0}, bucket_count).position, 1u);
  EXPECT_EQ(second.page_share_of(Bucket{0}, bucket_count).of, 2u);
  for (std::uint16_t i = 0; i < 20; ++i) {
    const bool fronts = front.buckets.owner(Bucket{i}) == front.id;
    EXPECT_EQ(first.page_share_of(Bucket{i}, 1).of, 1u);
    EXPECT_EQ(first.page_share_of(Bucket{i}, 1).position, fronts ? 0u : 1u);
    EXPECT_EQ(second.page_share_of(Bucket{i}, 1).position, fronts ? 1u : 0u);
  }
}

// Shard 0 sends its finished message only after the other shards have acknowledged twice. By the
// second ack, their packets have been sent.
TEST_F(ShardRecordsTest, HoldsFinishedMessageUntilOtherShardsAcknowledge) {
  std::vector<std::byte> buffer(2048);
  std::array<TxPacket, 8> tx_buffers;
  std::vector<std::vector<std::byte>> buffers(8, std::vector<std::byte>(2048));
  for (std::size_t i = 0; i < 8; ++i) tx_buffers[i].buffer = buffers[i];
  front.out.lend(tx_buffers);
  Writer out(buffer);
  encode({.exchange = ExchangeId{4}}, SyncFinished{.serial = 1}, out);
  ShardRecords(front_shard.sync(), now).send(peer, out.written());
  for (int answer = 0; answer < 2; ++answer) {
    EXPECT_EQ(front.out.filled(), 0u);
    std::array<TxPacket, 64> others;
    std::vector<std::byte> other_buffer(2048);
    for (TxPacket& tx_buffer : others) tx_buffer.buffer = other_buffer;
    back.out.lend(others);
    apply_shard_messages(back, back_shard.components(), now);
    std::array<TxPacket, 64> more;
    std::copy(tx_buffers.begin(), tx_buffers.end(), more.begin());
    for (std::size_t i = 8; i < more.size(); ++i) more[i].buffer = other_buffer;
    front.out.lend(more);
    apply_shard_messages(front, front_shard.components(), now);
  }
  EXPECT_EQ(front.out.filled(), 1u);
}

}  // namespace
}  // namespace starling::test
