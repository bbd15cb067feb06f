// Tests the receive path: invalid datagrams are counted, traced and otherwise ignored.
#include <gtest/gtest.h>

#include "tests/support/hand_node.h"
#include "tests/support/lone_node.h"
#include "tests/support/node_helpers.h"
#include "tests/support/peer_messages.h"

namespace starling::test {
namespace {

TEST(BadPackets, AreCountedAndTraced) {
  LoneNode node = quiet_node();
  node.take_events();
  node.receive(from_hex(""));                // empty
  node.receive(from_hex("0c0000000000"));    // a wrong checksum
  node.receive(from_hex("55"));              // an unknown type
  node.receive(from_hex("0683"));            // a message valid only on streams
  node.receive(from_hex("0482a44e6f6465"));  // truncated
  node.receive(from_hex("07"));              // a compound without a count
  std::vector<std::string> layers;
  for (const CapturedEvent& kept : node.take_events()) {
    if (kept.is<events::Trace>()) layers.emplace_back(kept.error().layer);
  }
  EXPECT_GE(layers.size(), 5u);
  EXPECT_NE(std::ranges::find(layers, "crc"), layers.end());
  EXPECT_NE(std::ranges::find(layers, "alive"), layers.end());
  EXPECT_NE(std::ranges::find(layers, "compound"), layers.end());
  const Stats stats = node.stats();
  EXPECT_EQ(stats.counters.packets_in, 6u);
  EXPECT_EQ(stats.counters.packets_dropped + stats.counters.messages_dropped, 6u);
  EXPECT_EQ(stats.nodes, 1u);
}

TEST(BadPackets, DecryptionFailureIsCounted) {
  EngineOptions options = LoneNode::options_named("me");
  ASSERT_TRUE(options.keyring.add(*AesKey::from(from_hex("000102030405060708090a0b0c0d0e0f"))));
  LoneNode node(options);
  std::array<std::byte, 100> garbage;
  garbage.fill(std::byte{1});
  node.receive(garbage);
  EXPECT_EQ(node.stats().counters.packets_dropped, 1u);
  EXPECT_EQ(node.stats().counters.packets_decrypt_failed, 1u);
}

TEST(BadPackets, InvalidPartDoesNotAffectOtherParts) {
  LoneNode node = quiet_node();
  std::array<std::byte, 512> buffer;
  CompoundBuilder builder(buffer);
  const ByteVector ping = from_hex("0082a44e6f6465a26d65a55365714e6f01");
  builder.add(ping);
  builder.add(from_hex("5501"));
  builder.add(ping);
  node.receive(builder.finish());
  EXPECT_EQ(node.take_messages(MessageType::ack).size(), 2u);
  const Counters counters = node.stats().counters;
  EXPECT_EQ(counters.messages_dropped + counters.packets_dropped, 1u);
}

// Returns a compound datagram with two alive messages, as in gossip.
ByteVector gossip_of(const Alive& one, const Alive& other) {
  std::array<std::byte, 1024> buffer;
  CompoundBuilder builder(buffer);
  for (const Alive* alive : {&one, &other}) {
    std::array<std::byte, 512> message;
    Writer out(message);
    encode(*alive, out);
    builder.add(out.written());
  }
  return to_vector(builder.finish());
}

TEST(Gossip, RepeatedAliveIsIgnoredUntilMemberIsReapedOrMoves) {
  EngineOptions options = LoneNode::options_named("me");
  options.swim.probe_interval = std::chrono::seconds(1);
  options.swim.gossip_to_the_dead_time = std::chrono::seconds(5);
  LoneNode node(options);
  const Peer peer{.name = "a"};
  const Peer moved{.name = "a", .host = 7};
  const ByteVector first = gossip_of(peer.alive(3), Peer{.name = "b", .host = 3}.alive(1));
  const auto applied = [&](const ByteVector& datagram) {
    const std::uint64_t before = node.stats().counters.alive_messages_applied;
    node.receive(datagram);
    return node.stats().counters.alive_messages_applied - before;
  };
  EXPECT_EQ(applied(first), 2u);
  EXPECT_EQ(applied(first), 0u);
  EXPECT_EQ(applied(gossip_of(peer.alive(4), peer.alive(4))), 1u);
  EXPECT_EQ(applied(first), 0u);
  // The member leaves and rejoins at another address, so the old alive message is now a conflict.
  node.receive_message(dead("a", 4, "a"));
  EXPECT_EQ(applied(gossip_of(moved.alive(5), moved.alive(5))), 1u);
  const std::uint64_t conflicts = node.stats().counters.conflicts;
  node.receive(first);
  EXPECT_EQ(node.stats().counters.conflicts, conflicts + 1);
  // After the member is reaped, the same bytes are a new update.
  node.receive_message(dead("a", 5, "a"));
  node.advance(std::chrono::seconds(20));
  EXPECT_GE(applied(gossip_of(moved.alive(5), moved.alive(5))), 1u);
}

TEST(Bursts, PacketsBeyondTxBuffersWaitForNextPoll) {
  EngineOptions options = LoneNode::options_named("me");
  ArenaBlock memory(Engine::footprint(options) + 4096);
  auto engine =
      Engine::create(options, memory.arena().bytes(Engine::footprint(options)), Instant{});
  ASSERT_TRUE(engine);
  const ByteVector ping = from_hex("0082a44e6f6465a26d65a55365714e6f01");
  std::vector<RxPacket> burst(
      64, RxPacket{.from = {IpAddress::v4(127, 0, 0, 9), 7946}, .bytes = ping, .user_data = 0});
  std::vector<std::byte> buffers(32 * options.tx_buffer_bytes());
  std::array<TxPacket, 32> tx_buffers;
  for (std::size_t i = 0; i < tx_buffers.size(); ++i) {
    tx_buffers[i].buffer =
        MutableBytes(buffers).subspan(i * options.tx_buffer_bytes(), options.tx_buffer_bytes());
  }
  const PollResult result = engine->shard().poll(Instant{}, burst, tx_buffers);
  EXPECT_GT(result.rx_consumed, 0u);
  EXPECT_LT(result.rx_consumed, burst.size());
  EXPECT_EQ(result.tx_count, result.rx_consumed) << "every consumed ping must be acked";
  EXPECT_EQ(result.next_due, Instant{}) << "remaining work must be due immediately";
}

TEST(Bursts, PingIsAckedWithAnyValidTxBufferCount) {
  const EngineOptions options = LoneNode::options_named("me");
  const ByteVector ping = from_hex("0082a44e6f6465a26d65a55365714e6f01");
  const Bytes datagram = ping;
  for (std::size_t tx_buffers = Shard::tx_buffers_min; tx_buffers <= Shard::tx_buffers_preferred;
       ++tx_buffers) {
    HandNode node(options);
    node.poll();
    const PollResult result = node.poll(0, std::span(&datagram, 1), tx_buffers);
    EXPECT_EQ(result.rx_consumed, 1u) << tx_buffers << " tx buffers";
    EXPECT_EQ(result.tx_count, 1u) << tx_buffers << " tx buffers";
  }
}

// The node's own probes and gossip also need tx buffers.
TEST(Bursts, TimersFireWithMinimumTxBuffers) {
  HandNode node(LoneNode::options_named("me"));
  node.receive(0, datagram_of(Peer{.name = "peer"}.alive(1)));
  const std::size_t before = node.packets();
  for (int i = 0; i < 200; ++i) {
    node.pass(std::chrono::milliseconds(10));
    node.poll(0, {}, Shard::tx_buffers_min);
  }
  EXPECT_GT(node.packets(), before);
}

}  // namespace
}  // namespace starling::test
