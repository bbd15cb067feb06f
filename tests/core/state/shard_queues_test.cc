// Tests of the queues between the shards of a node.
#include "core/state/shard_queues.h"

#include <gtest/gtest.h>

#include "core/gossip/messages.h"
#include "core/membership/messages.h"
#include "core/sync/messages.h"
#include "tests/support/arena_block.h"

namespace starling::test {
namespace {

constexpr std::size_t ring_bytes = 1u << 16;

TEST(ShardMessage, ArrivesUnchanged) {
  ArenaBlock memory(shard_queues_footprint(3, ring_bytes));
  std::vector<ShardQueues> queues = make_shard_queues(memory.arena(), 3, ring_bytes);
  const membership_messages::Host sent{.id = HostedId{77},
                                       .generation = 5,
                                       .home = true,
                                       .request_id = ~0ull,
                                       .advertise = {IpAddress::v4(10, 1, 2, 3), 7946},
                                       .name = "member",
                                       .meta = as_bytes("metadata")};
  ASSERT_TRUE(queues[2].send(ShardId{0}, sent));
  EXPECT_EQ(queues[2].take_written(), 1u);
  EXPECT_EQ(queues[2].take_written(), 0u);
  EXPECT_TRUE(queues[0].waiting());
  EXPECT_FALSE(queues[1].waiting());
  std::size_t seen = 0;
  EXPECT_FALSE(queues[0].drain(10, [&](ShardId from, Bytes record) {
    ASSERT_EQ(channel_of(record), Channel::membership);
    const auto message = membership_messages::Codec::read(record);
    ++seen;
    EXPECT_EQ(from, ShardId{2});
    const auto& host = std::get<membership_messages::Host>(message);
    EXPECT_EQ(host.id, sent.id);
    EXPECT_EQ(host.generation, sent.generation);
    EXPECT_EQ(host.home, sent.home);
    EXPECT_EQ(host.request_id, sent.request_id);
    EXPECT_EQ(host.advertise, sent.advertise);
    EXPECT_EQ(host.name, sent.name);
    EXPECT_EQ(as_text(host.meta), "metadata");
  }));
  EXPECT_EQ(seen, 1u);
  EXPECT_FALSE(queues[0].waiting());
}

TEST(ShardMessage, BatchPreservesMessagesAndSubjects) {
  ArenaBlock memory(shard_queues_footprint(2, ring_bytes));
  std::vector<ShardQueues> queues = make_shard_queues(memory.arena(), 2, ring_bytes);
  const Endpoint from{IpAddress::v4(10, 1, 2, 3), 7946};
  std::array<RoutedMessage, batch_messages_max> sent;
  std::array<std::string, batch_messages_max> texts;
  for (std::size_t i = 0; i < sent.size(); ++i) {
    texts[i] = std::string(i * 7, static_cast<char>('a' + i));  // the first is empty
    sent[i] = {i % 3 == 0 ? NameHash{} : hash_name(texts[i]), as_bytes(texts[i])};
  }
  ASSERT_TRUE(queues[0].send_batch(ShardId{1}, from, sent));
  EXPECT_EQ(queues[0].take_written(), 2u);
  std::size_t shard_messages = 0;
  queues[1].drain(10, [&](ShardId, Bytes record) {
    const auto message = shard_messages::Codec::read(record);
    ++shard_messages;
    const auto& batch = std::get<shard_messages::MessageBatch>(message);
    EXPECT_EQ(batch.from, from);
    std::array<RoutedMessage, batch_messages_max> routed_messages;
    ASSERT_EQ(read_batch(batch.routed_messages, routed_messages), sent.size());
    for (std::size_t i = 0; i < routed_messages.size(); ++i) {
      EXPECT_EQ(routed_messages[i].subject, sent[i].subject);
      EXPECT_EQ(as_text(routed_messages[i].message), texts[i]);
    }
  });
  EXPECT_EQ(shard_messages, 1u);
}

TEST(ShardMessage, FullRingDropsWholeBatch) {
  ArenaBlock memory(shard_queues_footprint(2, ring_bytes));
  std::vector<ShardQueues> queues = make_shard_queues(memory.arena(), 2, ring_bytes);
  const std::string body(5'000, 'x');
  const std::array<RoutedMessage, 2> routed_messages{RoutedMessage{NameHash{1}, as_bytes(body)},
                                                     RoutedMessage{NameHash{2}, as_bytes(body)}};
  std::size_t sent = 0;
  while (queues[0].send_batch(ShardId{1}, {}, routed_messages)) ++sent;
  EXPECT_GE(sent, 3u);
  std::size_t arrived = 0;
  queues[1].drain(100, [&](ShardId, Bytes record) {
    const auto message = shard_messages::Codec::read(record);
    std::array<RoutedMessage, batch_messages_max> taken;
    EXPECT_EQ(read_batch(std::get<shard_messages::MessageBatch>(message).routed_messages, taken),
              2u);
    ++arrived;
  });
  EXPECT_EQ(arrived, sent);
}

TEST(ShardMessage, FullRingDropsLowPriorityMessagesButAcceptsCommands) {
  ArenaBlock memory(shard_queues_footprint(2, ring_bytes));
  std::vector<ShardQueues> queues = make_shard_queues(memory.arena(), 2, ring_bytes);
  const std::string body(500, 'x');
  std::size_t sent = 0;
  while (queues[0].send(ShardId{1}, sync_messages::Merged{.message = as_bytes(body)})) ++sent;
  EXPECT_GT(sent, 50u);
  EXPECT_LT(sent, ring_bytes / body.size());
  EXPECT_FALSE(queues[0].has_headroom());
  EXPECT_FALSE(queues[0].send(ShardId{1}, gossip_messages::Gossip{.body = as_bytes(body)}));
  EXPECT_TRUE(queues[0].send(ShardId{1}, shard_messages::Command{.record = as_bytes(body)}));
  EXPECT_TRUE(queues[1].drain(10, [](ShardId, Bytes) {})) << "more records remain";
  while (queues[1].drain(10, [](ShardId, Bytes) {})) {
  }
  EXPECT_TRUE(queues[0].has_headroom());
  EXPECT_TRUE(queues[0].send(ShardId{1}, sync_messages::Merged{.message = as_bytes(body)}));
}

TEST(ShardMessage, RejectsRecordLargerThanRing) {
  ArenaBlock memory(shard_queues_footprint(2, ring_bytes));
  std::vector<ShardQueues> queues = make_shard_queues(memory.arena(), 2, ring_bytes);
  const std::string body(ring_bytes, 'x');
  EXPECT_FALSE(queues[0].send(ShardId{1}, shard_messages::Command{.record = as_bytes(body)}));
  EXPECT_FALSE(queues[1].waiting());
}

}  // namespace
}  // namespace starling::test
