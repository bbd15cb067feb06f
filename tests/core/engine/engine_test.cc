// Tests Engine: creation, no allocation after creation, and determinism.
#include <gtest/gtest.h>

#include "tests/support/alloc_counter.h"
#include "tests/support/arena_block.h"
#include "tests/support/lone_node.h"
#include "tests/support/peer_messages.h"
#include "wire/serf_messages.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

ByteVector encoded(const auto& message) {
  std::array<std::byte, 2048> buffer;
  Writer out(buffer);
  encode(message, out);
  return to_vector(out.written());
}

TEST(HotPath, AllocatesNothing) {
  EngineOptions options = LoneNode::options_named("me");
  options.compress = true;
  ArenaBlock memory(Engine::footprint(options) + 4096);
  Instant now{1s};
  auto engine = Engine::create(options, memory.arena().bytes(Engine::footprint(options)), now);
  ASSERT_TRUE(engine) << engine.error();

  std::vector<ByteVector> datagrams;
  for (std::uint8_t host = 2; host < 40; ++host) {
    const std::string name = "member-" + std::to_string(host);
    datagrams.push_back(encoded(Peer{.name = name, .host = host}.alive(1)));
    datagrams.push_back(encoded(suspect(name, 1, "member-2")));
    datagrams.push_back(encoded(suspect(name, 1, "member-3")));
    datagrams.push_back(encoded(Peer{.name = name, .host = host}.alive(2)));
    datagrams.push_back(encoded(dead(name, 2, "member-2")));
  }
  datagrams.push_back(encoded(suspect("me", 3, "member-2")));
  for (std::uint32_t i = 1; i < 20; ++i) {
    datagrams.push_back(encoded(Ping{.sequence = SequenceNumber{i}, .node = "me"}));
    datagrams.push_back(encoded(Ack{.sequence = SequenceNumber{i}, .payload = {}}));
    std::array<std::byte, 256> buffer;
    Writer out(buffer);
    out.u8(8);
    encode(UserEvent{.time = LamportTime{i}, .name = "deploy", .payload = as_bytes("x")}, out);
    datagrams.push_back(to_vector(out.written()));
  }
  datagrams.push_back(from_hex("ff00"));

  std::vector<std::byte> buffers(Shard::tx_buffers_preferred * options.tx_buffer_bytes());
  std::array<TxPacket, Shard::tx_buffers_preferred> tx_buffers;
  std::uint64_t filled = 0;
  const AllocationCounter allocations;
  for (int round = 0; round < 20; ++round) {
    for (const ByteVector& datagram : datagrams) {
      const RxPacket packet{
          .from = {IpAddress::v4(127, 0, 0, 9), 7946}, .bytes = datagram, .user_data = 0};
      for (std::size_t i = 0; i < tx_buffers.size(); ++i) {
        tx_buffers[i].buffer =
            MutableBytes(buffers).subspan(i * options.tx_buffer_bytes(), options.tx_buffer_bytes());
      }
      now += 3ms;
      filled += engine->shard().poll(now, std::span(&packet, 1), tx_buffers).tx_count;
      engine->shard().take_stream_ops();
      engine->events().drain(1000, [](const Event&) {});
    }
  }
  EXPECT_EQ(allocations.count(), 0u);
  EXPECT_GT(filled, 300u) << "the test must exercise the send path";
}

TEST(Determinism, SameInputsProduceSameBytes) {
  const auto run = [](std::uint64_t seed) {
    EngineOptions options = LoneNode::options_named("me");
    options.seed = seed;
    LoneNode node(options);
    for (std::uint8_t host = 2; host < 12; ++host) {
      const std::string name(1, static_cast<char>('a' + host));
      node.receive_message(Peer{.name = name, .host = host}.alive(1));
    }
    node.advance(30s);
    std::vector<ByteVector> sent;
    for (const SentPacket& packet : node.take_packets()) sent.push_back(packet.bytes);
    return sent;
  };
  EXPECT_EQ(run(1), run(1));
  EXPECT_NE(run(1), run(2));
}

TEST(Engine, CreateErrorNamesTheCause) {
  EngineOptions options = LoneNode::options_named("me");
  ArenaBlock memory(Engine::footprint(options) + 4096);
  const MutableBytes block = memory.arena().bytes(Engine::footprint(options));
  const auto small = Engine::create(options, block.first(4096), Instant{});
  ASSERT_FALSE(small);
  EXPECT_NE(small.error().find("bytes of memory"), std::string::npos);
  options.name = "";
  const auto nameless = Engine::create(options, block, Instant{});
  ASSERT_FALSE(nameless);
  EXPECT_EQ(nameless.error(), "name is empty");
}

TEST(Engine, FullEventRingDelaysMemberEventsWithoutLoss) {
  EngineOptions options = LoneNode::options_named("me");
  options.capacity.event_ring_bytes = 4096;  // a dozen rows
  options.capacity.members_max = 300;
  options.capacity.command_ring_bytes = 4096;
  ArenaBlock memory(Engine::footprint(options) + 4096);
  Instant now{1s};
  auto engine = Engine::create(options, memory.arena().bytes(Engine::footprint(options)), now);
  ASSERT_TRUE(engine) << engine.error();
  const auto poll_once = [&](Bytes datagram) {
    std::vector<std::byte> buffers(Shard::tx_buffers_preferred * options.tx_buffer_bytes());
    std::array<TxPacket, Shard::tx_buffers_preferred> tx_buffers;
    for (std::size_t i = 0; i < tx_buffers.size(); ++i) {
      tx_buffers[i].buffer =
          MutableBytes(buffers).subspan(i * options.tx_buffer_bytes(), options.tx_buffer_bytes());
    }
    const RxPacket packet{
        .from = {IpAddress::v4(127, 0, 0, 9), 7946}, .bytes = datagram, .user_data = 0};
    now += 1ms;
    engine->shard().poll(now, std::span(&packet, datagram.empty() ? 0u : 1u), tx_buffers);
  };
  for (std::uint8_t host = 2; host < 252; ++host) {
    const std::string name = "member-" + std::to_string(host);
    poll_once(encoded(Peer{.name = name, .host = host}.alive(1)));
  }
  std::size_t joined = 0;
  for (int i = 0; i < 200; ++i) {
    engine->events().drain(1000, [&](const Event& event) {
      const auto* const member = event.as<events::Member>();
      joined += member != nullptr && member->change == MemberEventKind::join;
    });
    poll_once({});
  }
  EXPECT_EQ(joined, 251u);
}

}  // namespace
}  // namespace starling::test
