// Tests of outgoing packets (protocol/memberlist sections 4.3, 4.6, 14.1-14.3).
#include <gtest/gtest.h>

#include "core/base/hash.h"
#include "core/swim/versions.h"
#include "tests/support/lone_node.h"
#include "tests/support/node_helpers.h"
#include "tests/support/peer_messages.h"
#include "wire/compound.h"
#include "wire/log_messages.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

// Returns a node with far more queued gossip than fits in one packet.
LoneNode node_with_gossip_backlog(EngineOptions options) {
  options.swim.gossip_bytes_per_second_max = 0;  // no surplus rounds
  options.swim.probe_interval = Duration::zero();
  options.swim.push_pull_interval = Duration::zero();
  LoneNode node(options);
  for (std::uint8_t host = 2; host < 60; ++host) {
    const std::string name = "member-with-a-long-name-" + std::to_string(host);
    node.receive_message(Peer{.name = name, .host = host}.alive(1, as_bytes("some metadata")));
  }
  node.take_packets();
  return node;
}

TEST(Packets, AreUngroupedOnlyForMemberThatAnnouncesIt) {
  LoneNode node(LoneNode::options_named("me"));
  const Peer dpdk{.name = "dpdk", .host = 2}, kernel{.name = "kernel", .host = 3};
  Alive alive = dpdk.alive(1);
  alive.abilities = ability_ungrouped;
  node.receive_message(alive);
  node.receive_message(kernel.alive(1));
  node.advance(1s);
  std::array<std::size_t, 2> seen{};
  for (const SentPacket& packet : node.take_packets()) {
    EXPECT_EQ(packet.ungrouped, packet.to == dpdk.endpoint());
    ++seen[packet.ungrouped];
  }
  EXPECT_GT(std::ranges::min(seen), 0u);
}

TEST(GossipPackets, FillButDoNotExceedSizeLimit) {
  for (const bool encrypted : {false, true}) {
    for (const std::string label : {"", "a-label"}) {
      EngineOptions options = LoneNode::options_named("me");
      options.label = label;
      if (encrypted) {
        EXPECT_TRUE(
            options.keyring.add(*AesKey::from(from_hex("000102030405060708090a0b0c0d0e0f"))));
      }
      LoneNode node = [&] {
        EngineOptions quiet = options;
        quiet.skip_inbound_label_check = true;  // the test's own packets carry no label
        quiet.verify_incoming = false;
        return node_with_gossip_backlog(quiet);
      }();
      node.advance(200ms);
      const std::vector<SentPacket> sent = node.take_packets();
      ASSERT_EQ(sent.size(), 3u) << "one tick, three members";
      for (const SentPacket& packet : sent) {
        // As in Go, the checksum does not count toward the limit.
        EXPECT_LE(packet.bytes.size(), 1225u + 5u);
        EXPECT_GT(packet.bytes.size(), 1125u);
        EXPECT_LE(packet.messages.size(), compound_parts_max);
      }
      // gossip_bytes excludes encryption and label overhead.
      EXPECT_GT(node.stats().counters.gossip_bytes, 3u * 1100u);
      EXPECT_LE(node.stats().counters.gossip_bytes, 3u * 1225u);
    }
  }
}

TEST(GossipPackets, CarryChecksumOnlyForPeersThatSupportIt) {
  EngineOptions options = LoneNode::options_named("me");
  options.swim.probe_interval = Duration::zero();
  options.swim.push_pull_interval = Duration::zero();
  for (const std::uint8_t protocol_max : {std::uint8_t{4}, std::uint8_t{5}}) {
    LoneNode node(options);
    const Peer peer{.name = "peer"};
    Alive alive = peer.alive(1);
    const auto versions = encode_versions({.protocol_max = protocol_max});
    alive.versions = versions;
    node.receive_message(alive);
    node.advance(200ms);
    const std::vector<SentPacket> sent = node.take_packets();
    ASSERT_FALSE(sent.empty());
    EXPECT_EQ(sent[0].bytes.front() == std::byte{12}, protocol_max >= 5);
  }
}

TEST(Piggyback, AckCarriesQueuedGossip) {
  LoneNode node = quiet_node();
  node.receive_message(Peer{.name = "peer"}.alive(1));
  node.take_packets();
  node.receive_message(Ping{.sequence = SequenceNumber{1}, .node = "me"});
  const std::vector<SentPacket> sent = node.take_packets();
  ASSERT_EQ(sent.size(), 1u);
  ASSERT_GE(sent[0].messages.size(), 2u);
  EXPECT_EQ(sent[0].messages[0].front(), std::byte{2}) << "the ack goes first";
  EXPECT_EQ(sent[0].bytes.front(), std::byte{7}) << "and no checksum is added";
}

TEST(Compression, IsUsedOnlyWhenItMakesThePacketSmaller) {
  EngineOptions options = LoneNode::options_named("me");
  options.compress = true;
  // the initial coordinate is mostly zeros and compresses well
  EngineOptions without_coordinate = options;
  without_coordinate.serf.coordinates = false;
  LoneNode node(without_coordinate);
  node.advance(10ms);
  node.receive_message(Ping{.sequence = SequenceNumber{1}, .node = "me"});
  const std::vector<SentPacket> small = node.take_packets();
  ASSERT_EQ(small.size(), 1u);
  EXPECT_NE(small[0].bytes.front(), std::byte{9});
  LoneNode backlogged = node_with_gossip_backlog(options);
  backlogged.advance(200ms);
  const std::vector<SentPacket> large = backlogged.take_packets();
  ASSERT_FALSE(large.empty());
  EXPECT_EQ(large[0].bytes.at(5), std::byte{9}) << "compressed, inside the checksum";
}

TEST(Piggyback, IsLimitedForBurstOfPingsFromOneAddress) {
  LoneNode node = node_with_gossip_backlog(LoneNode::options_named("me"));
  const auto acks_with_gossip = [&] {
    for (std::uint32_t i = 0; i < 20; ++i) {
      node.receive_message(Ping{.sequence = SequenceNumber{i}, .node = "me", .source = {}});
    }
    return std::ranges::count_if(
        node.take_packets(), [](const SentPacket& packet) { return packet.messages.size() > 1; });
  };
  EXPECT_EQ(acks_with_gossip(), 2);
  node.receive_message(suspect("me", 1, "accuser"));
  EXPECT_EQ(acks_with_gossip(), 1) << "for the refutation";
  node.advance(10ms);
  EXPECT_EQ(acks_with_gossip(), 2);
}

}  // namespace
}  // namespace starling::test
