// Tests of ShardState: footprint, clocks, nonces and sequence numbers.
#include "core/state/shard_state.h"

#include <gtest/gtest.h>

#include <set>

#include "tests/support/arena_block.h"
#include "tests/support/lone_node.h"
#include "tests/support/node_helpers.h"

namespace starling::test {
namespace {

TEST(ShardState, FootprintMatchesArenaUsage) {
  for (const std::uint32_t members : {1u, 64u, 16'384u, 1'000'000u}) {
    EngineOptions options = LoneNode::options_named("me");
    options.capacity.members_max = members;
    ArenaBlock memory(ShardState::footprint(options) + (1 << 20));
    auto [writer, reader] = make_ring(memory.arena(), 4096);
    const std::size_t before = memory.arena().used();
    const ShardState node(memory.arena(), options, Instant{}, EventWriter(std::move(writer)));
    const std::size_t used = memory.arena().used() - before;
    EXPECT_LE(used, ShardState::footprint(options)) << members;
    EXPECT_GE(used + 65'536, ShardState::footprint(options)) << members;
  }
}

TEST(ShardState, ClocksStartAtOneOrAfterRestoredTime) {
  EngineOptions options = LoneNode::options_named("me");
  EXPECT_EQ(LoneNode(options).stats().member_time, 1u);
  options.serf.member_clock = LamportTime{7};
  options.serf.event_clock = LamportTime{8};
  options.serf.query_clock = LamportTime{9};
  LoneNode restored(options);
  EXPECT_EQ(restored.stats().member_time, 8u);
  EXPECT_EQ(restored.stats().event_time, 9u);
  EXPECT_EQ(restored.stats().query_time, 10u);
}

// If the cluster's clocks are far ahead, a restarted node must not start at 1. It would treat the
// events of its previous run as new.
TEST(ShardState, RestoresVeryLargeClocks) {
  constexpr LamportTime far{std::uint64_t{1} << 40};
  EngineOptions options = LoneNode::options_named("me");
  options.serf.member_clock = options.serf.event_clock = options.serf.query_clock = far;
  options.serf.event_minimum = LamportTime{to_number(far) + 1};
  LoneNode restored(options);
  EXPECT_EQ(restored.stats().member_time, to_number(far) + 1);
  EXPECT_EQ(restored.stats().event_time, to_number(far) + 1);
  EXPECT_EQ(restored.stats().query_time, to_number(far) + 1);
  restored.receive(user_datagram(UserEvent{.time = far, .name = "deploy", .payload = {}}));
  EXPECT_EQ(restored.stats().counters.user_events, 0u) << "the previous run already delivered it";
}

// Returns the nonces of 20 acks sent by a node with an encryption key.
std::set<std::string> nonces_of(EngineOptions options) {
  std::array<std::byte, 16> key{};
  EXPECT_TRUE(options.keyring.add(*AesKey::from(key)));
  LoneNode node(options);
  std::array<std::byte, 64> plain;
  Writer ping(plain);
  encode(Ping{.sequence = SequenceNumber{1}, .node = {}, .source = {}}, ping);
  std::array<std::byte, 256> sealed;
  const std::size_t bytes = Cipher(options.keyring).seal(1, Nonce{}, {}, ping.written(), sealed);
  for (int i = 0; i < 20; ++i) node.receive(Bytes(sealed).first(bytes));
  std::set<std::string> nonces;
  for (const SentPacket& packet : node.take_packets()) {
    nonces.emplace(as_text(Bytes(packet.bytes).subspan(1, nonce_bytes)));
  }
  EXPECT_EQ(nonces.size(), 20u);
  return nonces;
}

TEST(ShardState, NoncesDependOnEntropyNotSeed) {
  EngineOptions options = LoneNode::options_named("a");
  const std::set<std::string> first = nonces_of(options);
  EXPECT_EQ(nonces_of(options), first) << "simulated runs must be reproducible";
  options.seed += 1;
  EXPECT_EQ(nonces_of(options), first) << "the seed must not affect nonces";
  options.entropy[31] ^= std::byte{1};
  for (const std::string& nonce : nonces_of(options)) EXPECT_FALSE(first.contains(nonce));
}

TEST(ShardState, StoredOptionsContainNoKeys) {
  EngineOptions options = LoneNode::options_named("me");
  std::array<std::byte, 16> key{};
  ASSERT_TRUE(options.keyring.add(*AesKey::from(key)));
  ArenaBlock memory(ShardState::footprint(options) + (1 << 20));
  auto [writer, reader] = make_ring(memory.arena(), 4096);
  const ShardState node(memory.arena(), options, Instant{}, EventWriter(std::move(writer)));
  EXPECT_TRUE(node.options.keyring.empty());
  EXPECT_TRUE(node.cipher.enabled());
}

TEST(ShardState, SequenceNumberWrapsWithinShardAndSkipsZero) {
  EngineOptions options = LoneNode::options_named("me");
  ArenaBlock memory(ShardState::footprint(options) + (1 << 20));
  auto [writer, reader] = make_ring(memory.arena(), 4096);
  ShardState node(memory.arena(), options, Instant{}, EventWriter(std::move(writer)));
  EXPECT_EQ(to_number(node.next_sequence()), 1u);
  node.sequence = 0x00ff'ffff;
  EXPECT_EQ(to_number(node.next_sequence()), 1u) << "the top 8 bits belong to the shard";
}

}  // namespace
}  // namespace starling::test
