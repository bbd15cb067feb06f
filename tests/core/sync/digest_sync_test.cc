// Two starling peers reconcile their tables using only datagrams.
#include "core/sync/digest_sync.h"

#include <gtest/gtest.h>

#include "tests/support/node_pair.h"

namespace starling::test {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

// The other alive members have unreachable addresses, so only comparisons between the two nodes
// have an effect.
class DigestSyncPair : public testing::TestWithParam<std::pair<std::uint32_t, std::uint32_t>> {
 protected:
  NodePair pair_{{.shards_a = GetParam().first, .shards_b = GetParam().second}};
};

TEST_P(DigestSyncPair, EqualTablesNeedOnlyPing) {
  pair_.run(seconds(10));
  ASSERT_TRUE(pair_.equal());
  const Stats before = pair_.a.stats();
  pair_.run(seconds(5));
  const Stats after = pair_.a.stats();
  EXPECT_GT(after.counters.syncs_equal, before.counters.syncs_equal);
  EXPECT_EQ(after.counters.sync_bytes_out, before.counters.sync_bytes_out);
  EXPECT_EQ(after.counters.syncs_started, before.counters.syncs_started);
}

TEST_P(DigestSyncPair, SmallDifferenceIsExchangedBothWays) {
  pair_.run(seconds(3));
  NodePair::add_members(pair_.a, 0, 5);
  NodePair::add_members(pair_.b, 100, 5);
  NodePair::add_members(pair_.a, 200, 1, 7);
  NodePair::add_members(pair_.b, 200, 1, 3);
  // Only two of the thirteen members exist. Requests to the others time out.
  pair_.run(seconds(60));
  EXPECT_TRUE(pair_.equal());
  const Stats a = pair_.a.stats(), b = pair_.b.stats();
  EXPECT_EQ(a.members_alive, 13u);
  EXPECT_EQ(b.members_alive, 13u);
  EXPECT_GE(a.counters.syncs_completed + b.counters.syncs_completed, 1u);
  EXPECT_EQ(a.counters.shard_messages_dropped + b.counters.shard_messages_dropped, 0u);
}

INSTANTIATE_TEST_SUITE_P(Shards, DigestSyncPair,
                         testing::Values(std::pair{1u, 1u}, std::pair{2u, 2u}, std::pair{4u, 1u},
                                         std::pair{1u, 4u}, std::pair{3u, 4u}));

// The second node knows only the first and fetches all members from it.
void expect_all_members_synced(NodePair& pair) {
  NodePair::add_members(pair.a, 0, 300);
  for (int tries = 0; tries < 20 && !pair.equal(); ++tries) pair.run(seconds(1));
  EXPECT_TRUE(pair.equal());
  EXPECT_GE(pair.b.stats().counters.syncs_completed, 1u);
}

// A node bound to all addresses advertises IPv4 in 16 bytes, but its source address has 4 bytes.
TEST_P(DigestSyncPair, ConvergesWithIpv4MappedAddresses) {
  const auto [shards_a, shards_b] = GetParam();
  NodePair pair({.shards_a = shards_a, .shards_b = shards_b, .mapped = true});
  expect_all_members_synced(pair);
}

// With source NAT, responses arrive from an unknown address.
TEST_P(DigestSyncPair, AcceptsResponsesFromAnyAddress) {
  const auto [shards_a, shards_b] = GetParam();
  NodePair pair({.shards_a = shards_a, .shards_b = shards_b, .translated = true});
  expect_all_members_synced(pair);
}

// A push/pull between starling peers carries only part of a large table. The exchange that follows
// must fetch the rest, whichever members that part contains. Gossip and periodic comparisons play
// no role here.
TEST_P(DigestSyncPair, JoinTransfersEntireLargeTable) {
  const auto [shards_a, shards_b] = GetParam();
  NodePair pair({.shards_a = shards_a,
                 .shards_b = shards_b,
                 .streams = true,
                 .acquainted = false,
                 .push_pull_interval = Duration::zero()});
  NodePair::add_members(pair.a, 0, 1'500);
  pair.b.command({.request_id = 1, .what = commands::Join{.at = pair.a.options().advertise}});
  pair.run(seconds(20));
  EXPECT_EQ(pair.b.stats().members_alive, 1'502u);
}

TEST(DigestSync, StartsAfterJoinWithoutWaitingForProbeTimeout) {
  NodePair pair({.streams = true, .acquainted = false, .push_pull_interval = Duration::zero()});
  NodePair::add_members(pair.a, 0, 1'500);
  pair.b.command({.request_id = 1, .what = commands::Join{.at = pair.a.options().advertise}});
  pair.run(pair.b.options().swim.probe_timeout / 2);
  EXPECT_EQ(pair.b.stats().counters.syncs_started, 1u);
  EXPECT_EQ(pair.b.stats().counters.packets_not_sent, 0u);
}

class LossyPair : public testing::TestWithParam<std::tuple<double, std::uint32_t>> {};

TEST_P(LossyPair, StreamsThousandsOfRowsToNewPeer) {
  const auto [loss, shards] = GetParam();
  NodePair pair({.shards_a = shards, .shards_b = shards, .loss = loss});
  NodePair::add_members(pair.a, 0, 3'000);
  // The joining node initially knows only the other node, so it compares with that node first.
  for (int tries = 0; tries < 40 && !pair.equal(); ++tries) pair.run(seconds(1));
  EXPECT_TRUE(pair.equal());
  EXPECT_EQ(pair.b.stats().members_alive, 3'002u);
  EXPECT_LT(pair.bytes, 3'000u * 120);
}
INSTANTIATE_TEST_SUITE_P(Loss, LossyPair,
                         testing::Combine(testing::Values(0.0, 0.1), testing::Values(1u, 2u, 4u)));

TEST(DigestSync, SerfPeerGetsFullPushPull) {
  LoneNode node(NodePair::options_at("a", 1));
  node.receive_message(Peer{.name = "go"}.alive(1));
  bool dialed = false;
  for (int slice = 0; slice < 40 && !dialed; ++slice) {
    node.advance(milliseconds(100));
    for (const ByteVector& message : node.take_messages(MessageType::ping)) {
      Scratch scratch;
      const auto ping = decode_ping(body_of(message), scratch);
      EXPECT_TRUE(read_digest_summary(ping->digest_summary))
          << "every ping must carry a digest summary";
      node.receive_message(Ack{.sequence = ping->sequence, .payload = {}});
    }
    for (const StreamOp& op : node.take_stream_ops()) {
      dialed |= op.kind == StreamOp::Kind::connect;
    }
  }
  EXPECT_TRUE(dialed);
  EXPECT_EQ(node.stats().counters.syncs_started, 0u);
}

TEST(DigestSync, FullPushPullRunsEveryIntervalDespiteVaryingLatency) {
  LoneNode node(NodePair::options_at("a", 1));
  node.receive_message(Peer{.name = "go"}.alive(1));
  node.advance(milliseconds(2'500));  // skip the first push/pull
  node.take_stream_ops();
  while (node.take_stream_ops().empty()) node.advance(milliseconds(10));  // no ping is then open
  node.take_packets();
  int asked = 0, dialed = 0;
  for (int slice = 0; slice < 1'000; ++slice) {
    node.advance(milliseconds(10));
    for (const ByteVector& message : node.take_messages(MessageType::ping)) {
      Scratch scratch;
      const auto ping = decode_ping(body_of(message), scratch);
      if (asked++ % 2 == 0) node.advance(milliseconds(40));  // delay every other ack
      node.receive_message(Ack{.sequence = ping->sequence, .payload = {}});
    }
    for (const StreamOp& op : node.take_stream_ops()) {
      if (op.kind != StreamOp::Kind::connect) continue;
      ++dialed;
      node.stream_event({.kind = StreamEvent::Kind::failed, .stream = op.stream, .bytes = {}});
    }
  }
  EXPECT_GE(asked, 9);
  EXPECT_EQ(dialed, asked);
}

TEST(DigestSync, AckHasSummaryOnlyIfPingHasOne) {
  LoneNode node(NodePair::options_at("a", 1));
  for (const bool with_summary : {false, true}) {
    DigestSummaryBuffer buffer;
    Ping ping{.sequence = SequenceNumber{5}, .node = "a", .source = {}};
    if (with_summary) ping.digest_summary = write_digest_summary({}, buffer);
    node.take_packets();
    node.receive_message(ping);
    const std::vector<ByteVector> acks = node.take_messages(MessageType::ack);
    ASSERT_EQ(acks.size(), 1u);
    Scratch scratch;
    const auto ack = decode_ack(body_of(acks[0]), scratch);
    EXPECT_EQ(read_digest_summary(ack->digest_summary).has_value(), with_summary);
    EXPECT_EQ(ack->digest_summary.empty(), !with_summary);
  }
}

TEST(DigestSync, DifferingSummaryStartsComparisonFromAckButNotFromPing) {
  EngineOptions options = NodePair::options_at("a", 1);
  options.swim.probe_interval = seconds(1);
  options.swim.push_pull_interval = seconds(30);
  LoneNode node(options);
  node.receive_message(Peer{.name = "b"}.alive(1));
  DigestSummaryBuffer buffer;
  const Bytes differing = write_digest_summary({.root = 5, .count = 3}, buffer);
  node.receive_message(
      Ping{.sequence = SequenceNumber{5}, .node = "a", .source = {}, .digest_summary = differing});
  EXPECT_TRUE(node.take_messages(MessageType::ping).empty());
  const auto ack_pings = [&] {
    const std::vector<ByteVector> pings = node.take_messages(MessageType::ping);
    for (const ByteVector& message : pings) {
      Scratch scratch;
      node.receive_message(Ack{.sequence = decode_ping(body_of(message), scratch)->sequence,
                               .payload = {},
                               .digest_summary = differing});
    }
    return pings.size();
  };
  for (int slice = 0; slice < 30 && ack_pings() == 0; ++slice) node.advance(milliseconds(100));
  EXPECT_EQ(ack_pings(), 1u) << "the request for a cookie";
  EXPECT_EQ(node.stats().counters.syncs_started, 1u);
  EXPECT_EQ(node.stats().counters.streams_dialled, 0u);
}

TEST(DigestSync, DisabledNodeSendsNoSummaryAndDropsSyncMessages) {
  EngineOptions options = NodePair::options_at("a", 1);
  options.swim.digests = false;
  options.swim.probe_interval = milliseconds(200);
  LoneNode node(options);
  node.receive_message(Peer{.name = "b"}.alive(1));
  node.advance(seconds(1));
  const std::vector<ByteVector> pings = node.take_messages(MessageType::ping);
  ASSERT_FALSE(pings.empty());
  Scratch scratch;
  EXPECT_TRUE(decode_ping(body_of(pings[0]), scratch)->digest_summary.empty());
  EXPECT_EQ(node.stats().digest_count, 0u);
  const std::array<std::byte, 2> sync_message{std::byte{83}, std::byte{0}};
  node.receive(sync_message);
  EXPECT_GE(node.stats().counters.messages_dropped, 1u);
}

// A node without streams starts two joins, and the first one stalls. The second must not flood
// pings while it waits.
TEST(JoinByDigests, QueuedJoinDoesNotFloodPings) {
  EngineOptions options = NodePair::options_at("a", 1);
  options.swim.streams = false;
  options.swim.probe_interval = Duration::zero();
  options.swim.push_pull_interval = Duration::zero();
  LoneNode node(options);
  std::size_t pings = 0;
  const auto answer_all = [&] {
    for (const ByteVector& message : node.take_messages(MessageType::ping)) {
      Scratch scratch;
      DigestSummaryBuffer digest_summary;
      ++pings;
      node.receive_message(
          Ack{.sequence = decode_ping(body_of(message), scratch)->sequence,
              .payload = {},
              .digest_summary = write_digest_summary({.root = 5, .count = 3}, digest_summary)});
    }
  };
  for (const std::uint8_t host : {std::uint8_t{2}, std::uint8_t{3}}) {
    node.command({.request_id = host,
                  .what = commands::Join{.at = Peer{.name = "", .host = host}.endpoint()}});
    for (int round = 0; round < 100; ++round) answer_all();
  }
  EXPECT_LE(pings, 3U);
  std::size_t done = 0;
  for (int slice = 0; slice < 600; ++slice) {
    node.advance(milliseconds(100));
    answer_all();
    for (const CapturedEvent& kept : node.take_events()) done += kept.is<events::Done>();
  }
  EXPECT_EQ(done, 2U) << "each join must complete";
}

// A Serf peer must not learn about the joining member from its pings.
TEST(JoinByDigests, PingsCarryNoGossip) {
  EngineOptions options = NodePair::options_at("a", 1);
  options.swim.streams = false;
  LoneNode node(options);
  node.command({.request_id = 1, .what = commands::Join{.at = Peer{.name = ""}.endpoint()}});
  node.advance(seconds(5));
  const std::vector<SentPacket> packets = node.take_packets();
  EXPECT_EQ(packets.size(), 4u);
  for (const SentPacket& packet : packets)
    EXPECT_EQ(packet.messages.size(), 1u) << "the packet must contain only the ping";
}

TEST(SyncWithoutStreams, DifferingEventsDoNotCauseRequestLoop) {
  EngineOptions options = NodePair::options_at("a", 1);
  options.swim.streams = false;
  options.swim.probe_interval = Duration::zero();
  options.swim.push_pull_interval = seconds(1);
  LoneNode node(options);
  node.receive_message(Peer{.name = "go"}.alive(1));
  const commands::Join join{.at = Peer{.name = "go"}.endpoint(), .ignore_old = true};
  node.command({.request_id = 1, .what = join});
  std::size_t pings = 0;
  for (int slice = 0; slice < 100; ++slice) {
    node.advance(milliseconds(100));
    for (int round = 0; round < 10; ++round) {
      for (const ByteVector& message : node.take_messages(MessageType::ping)) {
        Scratch scratch;
        DigestSummaryBuffer buffer;
        const auto ping = decode_ping(body_of(message), scratch);
        std::optional<DigestSummary> same = read_digest_summary(ping->digest_summary);
        if (!same) continue;
        same->events = 7;
        ++pings;
        node.receive_message(Ack{.sequence = ping->sequence,
                                 .payload = {},
                                 .digest_summary = write_digest_summary(*same, buffer)});
      }
    }
  }
  EXPECT_LE(pings, 30U) << "in ten seconds";
}

}  // namespace
}  // namespace starling::test
