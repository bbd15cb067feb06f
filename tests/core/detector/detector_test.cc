// Tests the detector as a whole (core/detector/detector.h).
#include "core/detector/detector.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <deque>

#include "tests/support/alloc_counter.h"
#include "tests/support/hand_node.h"
#include "tests/support/scripted_cluster.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

// After a long isolation, a node has marked all peers dead and has no gossip targets. Its
// refutation can only travel with the ack to the ping that accompanied the dead message. This must
// work on every shard.
TEST(Detector, AckCarriesRefutationToAccuser) {
  for (const std::uint32_t shards : {1U, 4U}) {
    for (int accuser = 0; accuser < static_cast<int>(shards); ++accuser) {
      ScriptedCluster cluster({.peers = 0, .shards = shards, .warm_up = 10s});
      std::array<std::byte, 256> buffer;
      CompoundBuilder builder(buffer);
      builder.add(datagram_of(dead("me", 1, "p5")));
      builder.add(datagram_of(Ping{.sequence = SequenceNumber{7}, .node = "me", .source = {}}));
      cluster.receive(builder.finish(), accuser);
      cluster.run(0s);
      const std::vector<SentMessage> refutations = cluster.sent_about(MessageType::alive, "me");
      ASSERT_FALSE(refutations.empty()) << accuser << " of " << shards;
      const SentMessage newest = std::ranges::max(refutations, {}, &SentMessage::incarnation);
      EXPECT_EQ(newest.host, accuser);
      EXPECT_EQ(newest.incarnation, 2U);
    }
  }
}

TEST(Detector, RepeatedDeathsOfLocalMemberAreEachRefutedAtOnce) {
  ScriptedSetup setup;
  setup.options.meta = as_text(detect_meta("5s"));
  ScriptedCluster cluster(setup);
  for (std::uint32_t incarnation = 1; incarnation < 5; ++incarnation) {
    cluster.sent.clear();
    cluster.deliver(dead("me", incarnation, "p0"));
    cluster.run(0s);
    const std::vector<SentMessage> refutations = cluster.sent_about(MessageType::alive, "me");
    ASSERT_FALSE(refutations.empty());
    EXPECT_EQ(refutations.back().incarnation, incarnation + 1);
    cluster.run(500ms);  // at most three updates about a member are urgent per second
  }
}

TEST(Detector, RecoveryIsUrgentRegardlessOfDowntime) {
  for (const Duration away : {10s, 60s}) {
    ScriptedCluster cluster({.first_detect = "1s"});
    cluster.silence(0);
    cluster.run(away);
    ASSERT_TRUE(cluster.failed.contains("p0"));
    const std::uint64_t before = cluster.counters().urgent_packets;
    cluster.refute(0, 2);
    cluster.run(5ms);
    EXPECT_GT(cluster.counters().urgent_packets, before) << away / 1s << " s";
  }
}

TEST(Detector, RandomSequenceNumbersAreHarmless) {
  for (const std::uint32_t shards : {1u, 8u}) {
    ScriptedCluster cluster({.detect = "1s", .shards = shards});
    Rng rng(3);
    cluster.silence(0);
    for (int i = 0; i < 750; ++i) {
      for (int burst = 0; burst < 4; ++burst) {
        const SequenceNumber sequence{rng.below(10u) << 24 | rng.below(1u << 24)};
        cluster.deliver(Ack{.sequence = sequence}, i % 20);
        cluster.deliver(Nack{.sequence = sequence}, i % 20);
      }
      cluster.run(1ms);
    }
    EXPECT_TRUE(cluster.failed.contains("p0"));
    EXPECT_EQ(cluster.failed.size(), 1u);
    EXPECT_GT(cluster.counters().acks_unmatched, 2'900u);
  }
}

TEST(Detector, AbandoningOnlyLocalMemberDuringQuorumProbeSpreadsNoDeath) {
  ScriptedCluster cluster({.first_detect = "1s"});
  cluster.silence(0);
  ASSERT_TRUE(cluster.run_until_quorum_probe(1s));
  cluster.command({.request_id = 9, .what = commands::Abandon{.name = "me"}});
  cluster.run(3s);
  EXPECT_TRUE(cluster.deaths_spread(0).empty());
}

// Polls one shard with few tx buffers, so that a wide round spans several polls. Returns the
// allocations that the poll made, and appends an ack for each ping that is not for `silent`.
std::size_t poll_and_ack(HandNode& node, const EngineOptions& options, std::size_t shard,
                         std::deque<std::pair<Endpoint, ByteVector>>& input,
                         const Endpoint& silent) {
  static std::vector<std::byte> buffers(32 * options.tx_buffer_bytes());
  static std::vector<std::byte> workspace(EnvelopeDecoder::workspace_bytes({}));
  static Cipher cipher(options.keyring);
  std::array<TxPacket, 32> tx;
  for (std::size_t i = 0; i < tx.size(); ++i)
    tx[i].buffer =
        MutableBytes(buffers).subspan(i * options.tx_buffer_bytes(), options.tx_buffer_bytes());
  std::vector<RxPacket> rx;
  for (std::size_t i = 0; i < std::min<std::size_t>(input.size(), 16); ++i)
    rx.push_back({.from = input[i].first, .bytes = input[i].second});

  const AllocationCounter allocations;
  const PollResult result = node.shard(shard).poll(node.now(), rx, tx);
  const std::size_t count = allocations.count();

  node.shard(shard).take_stream_ops();
  input.erase(input.begin(), input.begin() + result.rx_consumed);
  for (const TxPacket& packet : std::span(tx).first(result.tx_count)) {
    if (packet.to == silent) continue;
    std::array<Bytes, 256> parts;
    EnvelopeDecoder decoder({}, workspace);
    const auto decoded =
        decoder.decode_envelope(Bytes(packet.buffer).first(packet.bytes), {}, cipher, parts);
    for (const Bytes part : std::span(parts).first(decoded.parts)) {
      if (static_cast<MessageType>(part.front()) != MessageType::ping) continue;
      Scratch scratch;
      input.emplace_back(
          packet.to, datagram_of(Ack{.sequence = decode_ping(part.subspan(1), scratch)->sequence}));
    }
  }
  return count;
}

TEST(Detector, PollsDoNotAllocateFromHeartbeatsToDeathRepeats) {
  for (const std::uint32_t shards : {1u, 2u}) {
    EngineOptions options = scripted_options();
    options.shards = shards;
    HandNode node(options);
    std::deque<std::pair<Endpoint, ByteVector>> input;
    const ByteVector meta = detect_meta("1s");
    for (int i = 0; i <= 100; ++i) {
      const std::string name = ScriptedCluster::name(i);
      const Endpoint at = ScriptedCluster::endpoint(i % 100);  // p100 shares the address of p0
      const Peer peer{.name = name, .address = at.address};
      input.emplace_back(at, datagram_of(peer.alive(1, i == 0 ? Bytes(meta) : Bytes{})));
    }
    std::size_t allocations = 0;
    for (int millisecond = 0; millisecond < 5'000; ++millisecond) {
      node.pass(1ms);
      const Endpoint silent = millisecond < 2'000 ? Endpoint{} : ScriptedCluster::endpoint(0);
      for (std::size_t shard = 0; shard < shards; ++shard)
        allocations += poll_and_ack(node, options, shard, input, silent);
    }
    EXPECT_EQ(allocations, 0u);
    const Counters counters = node.stats().counters;
    EXPECT_EQ(counters.heartbeat_failures, 1u) << shards;
    EXPECT_EQ(counters.host_failure_members, 1u) << shards;
  }
}

}  // namespace
}  // namespace starling::test
