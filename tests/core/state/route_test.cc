// Tests of routing messages to shards.
#include "core/state/route.h"

#include <gtest/gtest.h>

#include "tests/support/arena_block.h"
#include "tests/support/lone_node.h"
#include "tests/support/peer_messages.h"
#include "tests/support/sharded_node.h"
#include "wire/serf_messages.h"

namespace starling::test {
namespace {

constexpr std::uint32_t shards = 4;

class Routing : public testing::Test {
 protected:
  Routing()
      : options_(LoneNode::options_named("me")),
        memory_(4 * (ShardState::footprint(sharded()) + (1 << 20))),
        view_(memory_.arena(), shards, options_.capacity.hosted_max),
        queues_(make_shard_queues(memory_.arena(), shards, 1 << 16)),
        ring_(make_ring(memory_.arena(), 1 << 16)),
        node_(memory_.arena(), sharded(), Instant{}, EventWriter(std::move(ring_.first)),
              ShardPlacement{.id = ShardId{2},
                             .shards = shards,
                             .view = &view_,
                             .queues = std::move(queues_[2])}) {}
  EngineOptions sharded() const {
    EngineOptions options = options_;
    options.shards = shards;
    return options;
  }
  template <class Message>
  ShardId owner(const Message& message) {
    std::array<std::byte, 2048> buffer;
    Writer out(buffer);
    encode(message, out);
    return route_of(node_, out.written()).owner;
  }
  template <class Message>
  ShardId owner_of_user(const Message& message) {
    std::array<std::byte, 2048> buffer;
    Writer out(buffer);
    out.u8(static_cast<std::uint8_t>(MessageType::user));
    encode(message, out);
    return route_of(node_, out.written()).owner;
  }

  EngineOptions options_;
  ArenaBlock memory_;
  NodeView view_;
  std::vector<ShardQueues> queues_;
  std::pair<RingWriter, RingReader> ring_;
  ShardState node_;
};

TEST_F(Routing, UpdatesAndIntentsGoToOwnerOfSubject) {
  std::array<int, shards> owned{};
  for (int i = 0; i < 400; ++i) {
    const std::string name = "member" + std::to_string(i);
    const ShardId expected = node_.buckets.owner(hash_name(name));
    ++owned[static_cast<std::size_t>(expected)];
    EXPECT_EQ(owner(Peer{.name = name}.alive(1)), expected);
    EXPECT_EQ(owner(suspect(name, 1, "x")), expected);
    EXPECT_EQ(owner(dead(name, 1, name)), expected);
    EXPECT_EQ(owner_of_user(LeaveIntent{.time = LamportTime{1}, .node = name}), expected);
    EXPECT_EQ(owner_of_user(JoinIntent{.time = LamportTime{1}, .node = name}), expected);
  }
  for (const int count : owned) EXPECT_NEAR(count, 100, 45);
}

TEST_F(Routing, AliveWithNonCanonicalLayoutIsDecoded) {
  // {"Node": "x", "Incarnation": 1}, in this order.
  const ByteVector odd = from_hex("0482a44e6f6465a178ab496e6361726e6174696f6e01");
  EXPECT_EQ(route_of(node_, odd).owner, node_.buckets.owner(hash_name("x")));
}

TEST_F(Routing, AcksGoToShardInSequenceNumber) {
  for (std::uint32_t shard = 0; shard < shards; ++shard) {
    const SequenceNumber sequence{shard << 24 | 99};
    EXPECT_EQ(owner(Ack{.sequence = sequence, .payload = {}}), ShardId{std::uint8_t(shard)});
    EXPECT_EQ(owner(Nack{.sequence = sequence}), ShardId{std::uint8_t(shard)});
  }
  EXPECT_EQ(owner(Ack{.sequence = SequenceNumber{0xff00'0001}, .payload = {}}), node_.id)
      << "an ack for a nonexistent shard stays on this shard";
}

TEST_F(Routing, EventsGoToShardZeroAndOtherMessagesStay) {
  EXPECT_EQ(owner_of_user(UserEvent{.time = LamportTime{1}, .name = "e", .payload = {}}),
            shard_zero);
  EXPECT_EQ(owner(Ping{.sequence = SequenceNumber{1}, .node = "me", .source = {}}), node_.id);
  for (const char* garbage : {"", "03", "0481", "08", "0800ff", "02", "c1", "0881"}) {
    EXPECT_EQ(route_of(node_, from_hex(garbage)).owner, node_.id) << garbage;
  }
}

TEST(ShardedRouting, AliveWithTwoNamesCreatesNoRowInWrongShard) {
  ShardedNode node(LoneNode::options_named("me"), 4);
  for (char first = 'a'; first < 'q'; ++first) {
    std::array<std::byte, 256> buffer;
    Writer out(buffer);
    encode(Peer{.name = std::string_view(&first, 1)}.alive(1), out);
    std::string message(as_text(out.written()));
    message.replace(message.find("Port"), 7, "Node\xa2yy");
    node.receive(0, as_bytes(message));
  }
  EXPECT_EQ(node.stats().nodes, 2u);
}

}  // namespace
}  // namespace starling::test
