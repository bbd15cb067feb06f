// Alive messages and refutations (protocol/memberlist sections 7.1, 10.2 and 10.5).
#include <gtest/gtest.h>

#include "tests/support/lone_node.h"
#include "tests/support/message_pair.h"
#include "tests/support/node_helpers.h"
#include "tests/support/peer_messages.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

TEST(SwimAlive, AddsAMemberOnceAndGossipsIt) {
  LoneNode node = node_named("me");
  const Peer peer{.name = "peer"};
  node.receive_message(peer.alive(1));
  node.receive_message(peer.alive(1));
  EXPECT_EQ(member_events(node, MemberEventKind::join, "peer"), 1u);
  EXPECT_EQ(node.stats().nodes, 2u);
  EXPECT_EQ(gossiped_incarnation(node, "peer"), 1u);
}

TEST(SwimAlive, IgnoresInvalidOrIncompatibleVersions) {
  LoneNode node = node_named("me");
  const Peer peer{.name = "peer"};
  Alive alive = peer.alive(1);
  alive.versions = Bytes(sane_versions).first(3);
  node.receive_message(alive);
  alive.versions = {};
  node.receive_message(alive);
  const VersionNumbers crossed = encode_versions({.protocol_min = 3, .protocol_max = 2});
  alive.versions = crossed;
  node.receive_message(alive);
  for (const Versions& odd :
       {Versions{.protocol_current = 9}, Versions{.protocol_min = 3, .protocol_current = 3},
        Versions{.delegate_min = 6, .delegate_max = 6, .delegate_current = 6}}) {
    const VersionNumbers versions = encode_versions(odd);
    alive.versions = versions;
    node.receive_message(alive);
  }
  EXPECT_EQ(node.stats().nodes, 1u);
}

TEST(SwimAlive, TruncatesForwardedVersionsToSixBytes) {
  LoneNode node = node_named("me");
  std::vector<std::byte> versions(5000);
  std::ranges::copy(Bytes(sane_versions), versions.begin());
  const Peer peer{.name = "peer"};
  Alive alive = peer.alive(1);
  alive.versions = versions;
  std::vector<std::byte> buffer(6000);
  Writer out(buffer);
  encode(alive, out);
  node.receive(out.written());
  node.advance(1s);
  std::size_t forwarded = 0;
  for (const ByteVector& message : node.take_messages(MessageType::alive)) {
    Scratch scratch;
    const auto gossiped = decode_alive(body_of(message), scratch);
    ASSERT_TRUE(gossiped);
    if (gossiped->node != "peer") continue;
    EXPECT_TRUE(equal(gossiped->versions, sane_versions));
    ++forwarded;
  }
  EXPECT_GT(forwarded, 0u);
}

TEST(SwimAlive, DoesNotForwardTrailingBytes) {
  LoneNode node = node_named("me");
  std::array<std::byte, 1'024> buffer{};
  Writer out(buffer);
  encode(Peer{.name = "peer"}.alive(1), out);
  node.receive(buffer);
  node.advance(1s);
  EXPECT_GT(std::ranges::count(node.take_messages(MessageType::alive), to_vector(out.written())),
            0);
}

// Messages with the longest permitted names and metadata must fit in every buffer they pass
// through.
TEST(SwimAlive, AppliesMessagesOfMaximumSize) {
  EngineOptions options = LoneNode::options_named("me");
  options.capacity.name_bytes_max = 1024;
  options.swim.udp_buffer_bytes = 4096;
  for (const std::size_t beyond : {0u, 1u}) {
    LoneNode node(options);
    const std::string name(1024 + beyond, 'n'), accuser(1024 + beyond, 'a'), meta(512, 'm');
    const std::vector<std::byte> address(16, std::byte{1});
    const Peer peer{.name = name, .address = IpAddress(address)};
    node.receive_message(peer.alive(0x8000'0000 - 1, as_bytes(meta)));
    node.receive_message(suspect(name, 0x8000'0000 - 1, accuser));
    node.receive_message(dead(name, 0x8000'0000, accuser));
    EXPECT_EQ(node.stats().counters.alive_messages_applied, 2u - beyond)
        << "includes the local member's alive";
    EXPECT_EQ(node.stats().counters.dead_messages_applied, 1u - beyond);
  }
}

TEST(SwimAlive, ReportsChangedMetadataOnce) {
  LoneNode node = node_named("me");
  const Peer peer{.name = "peer"};
  node.receive_message(peer.alive(1));
  node.receive_message(peer.alive(1, as_bytes("x")));
  EXPECT_EQ(member_events(node, MemberEventKind::update, "peer"), 0u) << "the same incarnation";
  node.receive_message(peer.alive(2, as_bytes("x")));
  node.receive_message(peer.alive(3, as_bytes("x")));
  EXPECT_EQ(member_events(node, MemberEventKind::update, "peer"), 1u);
}

TEST(SwimAlive, RejectsKnownNameAtAnotherAddress) {
  LoneNode node = node_named("me");
  node.receive_message(Peer{.name = "peer", .host = 2}.alive(1));
  node.receive_message(Peer{.name = "peer", .host = 3}.alive(9));
  EXPECT_EQ(node.stats().counters.conflicts, 1u);
}

// An agent that changes from one bind address to the wildcard advertises its address in 16 bytes.
TEST(SwimAlive, AcceptsKnownMemberWithMappedAddress) {
  LoneNode node = node_named("me");
  node.receive_message(Peer{.name = "peer"}.alive(1));
  const Peer mapped{.name = "peer", .address = mapped_into_16(Peer{}.address)};
  node.receive_message(mapped.alive(2));
  EXPECT_EQ(node.stats().counters.conflicts, 0u);
  EXPECT_EQ(gossiped_incarnation(node, "peer"), 2u);
}

// Peers that store this node's address in the other form receive one refutation with the current
// form.
TEST(SwimAlive, RefutesOwnAddressInMappedFormOnce) {
  LoneNode node = node_named("me");
  const std::uint32_t first = node.stats().incarnation;
  const Peer mapped{.name = "me", .address = mapped_into_16(node.options().advertise.address)};
  for (int times = 0; times < 2; ++times) node.receive_message(mapped.alive(first));
  EXPECT_EQ(node.stats().incarnation, first + 1);
  EXPECT_EQ(node.stats().counters.conflicts, 0u);
}

// The member has run as a Serf agent before, with the same incarnation and tags.
TEST(SwimAlive, RefutesOwnRowWithoutAbilities) {
  LoneNode node = node_named("me");
  const std::uint32_t first = node.stats().incarnation;
  const Peer own{.name = "me", .address = node.options().advertise.address};
  node.receive_message(own.alive(first));
  EXPECT_EQ(node.stats().incarnation, first + 1);
}

std::string reason_of_conflict(LoneNode& node) {
  std::string reason;
  for (const CapturedEvent& kept : node.take_events()) {
    if (!kept.is<events::Trace>()) continue;
    if (kept.is(TraceKind::conflict)) reason = kept.text();
  }
  return reason;
}

TEST(SwimAlive, ReportsReasonForAddressConflict) {
  EngineOptions options = LoneNode::options_named("me");
  options.swim.gossip_to_the_dead_time = 300s;
  for (const bool reclaim : {false, true}) {
    options.swim.dead_node_reclaim_time = reclaim ? 60s : Duration::zero();
    LoneNode node(options);
    const Peer moved{.name = "peer", .host = 3};
    node.receive_message(Peer{.name = "peer", .host = 2}.alive(1));
    node.receive_message(moved.alive(2));
    EXPECT_EQ(reason_of_conflict(node), "the member is alive at the old address");
    node.receive_message(dead("peer", 1, "accuser"));
    node.receive_message(moved.alive(2));
    EXPECT_EQ(reason_of_conflict(node),
              reclaim
                  ? "the member failed less than dead_node_reclaim_time ago"
                  : "the member failed without leaving and can move after gossip_to_the_dead_time");
    node.receive_message(Peer{.name = "me", .host = 3}.alive(7));
    EXPECT_EQ(reason_of_conflict(node), "the name belongs to a local member");
    node.advance(61s);
    node.take_events();
    node.receive_message(moved.alive(2));
    EXPECT_EQ(node.stats().members_alive, reclaim ? 2u : 1u)
        << "accepted after dead_node_reclaim_time";
  }
}

// The row still exists, because the probe cycle that removes it can outlast
// gossip_to_the_dead_time.
TEST(SwimAlive, FailedNameCanMoveAfterGossipToTheDeadTime) {
  EngineOptions options = LoneNode::options_named("me");
  options.swim.probe_interval = Duration::zero();
  options.swim.push_pull_interval = Duration::zero();
  LoneNode node(options);
  node.receive_message(Peer{.name = "peer", .host = 2}.alive(5));
  node.receive_message(dead("peer", 5, "accuser"));
  node.advance(31s);
  node.receive_message(Peer{.name = "peer", .host = 3}.alive(1));
  EXPECT_EQ(node.stats().members_alive, 2u);
  EXPECT_EQ(node.stats().counters.conflicts, 0u);
}

// A restarted node starts above its previous incarnation, so messages about the previous run are
// stale.
TEST(SwimAlive, StartsAboveIncarnationOfPreviousRun) {
  EngineOptions options = LoneNode::options_named("me");
  options.earlier_incarnation = Incarnation{64};
  LoneNode node(options);
  EXPECT_EQ(node.stats().incarnation, 65u);
  node.receive_message(dead("me", 64, "accuser"));
  EXPECT_EQ(node.stats().counters.refutations, 0u);
  node.receive_message(dead("me", 65, "accuser"));
  EXPECT_EQ(node.stats().incarnation, 66u);
}

TEST(SwimAlive, AcceptsLeftNameAtNewAddress) {
  LoneNode node = node_named("me");
  node.receive_message(Peer{.name = "peer", .host = 2}.alive(5));
  node.receive_message(dead("peer", 5, "peer"));
  node.receive_message(Peer{.name = "peer", .host = 3}.alive(1));
  EXPECT_EQ(node.stats().counters.conflicts, 0u);
  EXPECT_EQ(node.stats().members_alive, 2u);
}

TEST(SwimAlive, NewcomerWithATakenNameReportsAConflict) {
  const Peer owner{.name = "a", .host = 77};
  for (const bool streams : {true, false}) {
    for (const std::size_t others : {0u, 600u}) {
      for (const auto& [ours, theirs] : {std::pair(0u, 1u), {0u, 9u}, {9u, 1u}}) {
        MessagePair pair(ClusterProtocol::serf, [&, earlier = ours](EngineOptions& options) {
          options.swim.streams = streams;
          options.swim.gossip_interval = options.swim.probe_interval = Duration::zero();
          options.swim.retransmit_mult = 0;
          options.capacity.members_max = 1'024;
          options.earlier_incarnation = Incarnation{earlier};
        });
        pair.b.receive_message(0, owner.alive(theirs));
        // Uses up the queued update, so that only the join can reveal the conflict.
        pair.b.receive_message(0, Ping{.sequence = SequenceNumber{1}, .node = "b"});
        NodePair::add_members(pair.b, 0, others);
        pair.join();
        pair.run(3s);
        const auto conflicts = all_of_kind<events::Conflict>(pair.at_a);
        EXPECT_TRUE(!conflicts.empty() && conflicts[0].endpoint == owner.endpoint())
            << streams << " " << others << " " << ours << " " << theirs;
      }
    }
  }
}

TEST(SwimAlive, RejectsMembersBeyondCapacity) {
  EngineOptions options = LoneNode::options_named("me");
  options.capacity.members_max = 3;
  LoneNode node(options);
  node.receive_message(Peer{.name = "a", .host = 2}.alive(1));
  node.receive_message(Peer{.name = "b", .host = 3}.alive(1));
  node.receive_message(Peer{.name = "c", .host = 4}.alive(1));
  EXPECT_EQ(node.stats().nodes, 3u);
  EXPECT_EQ(node.stats().counters.members_refused, 1u);
}

std::size_t capacity_traces(LoneNode& node) {
  std::size_t count = 0;
  for (const CapturedEvent& kept : node.take_events()) {
    if (!kept.is<events::Trace>()) continue;
    if (!kept.is(TraceKind::alive_ignored) && !kept.is(TraceKind::member_refused)) continue;
    count += kept.text().contains("full") || kept.text().contains("no space") ? 1 : 0;
  }
  return count;
}

Peer numbered(const std::string& name, std::uint32_t number) {
  return {.name = name,
          .address = IpAddress::v4(10, 0, static_cast<std::uint8_t>(number >> 8),
                                   static_cast<std::uint8_t>(number))};
}

TEST(SwimAlive, FullTableCountsRejectionsAndReportsOnce) {
  EngineOptions options = LoneNode::options_named("me");
  options.capacity.members_max = 8;
  options.swim.gossip_to_the_dead_time = 2s;
  options.serf.reconnect_timeout = 5s;
  options.serf.reconnect_interval = Duration::zero();
  options.serf.reap_interval = 1s;
  LoneNode node(options);
  for (std::uint32_t i = 0; i < 500; ++i) {
    const std::string name = "node-" + std::to_string(i);
    node.receive_message(numbered(name, i).alive(1));
  }
  EXPECT_EQ(node.stats().nodes, 8u);
  EXPECT_EQ(node.stats().counters.members_refused, 500u - 7);
  EXPECT_EQ(capacity_traces(node), 1u);
  // Existing members still get updates. A freed row is reused, and the next rejection is reported
  // again.
  node.receive_message(numbered("node-3", 3).alive(2));
  EXPECT_EQ(gossiped_incarnation(node, "node-3"), 2u);
  node.receive_message(dead("node-3", 2, "node-1"));
  node.take_events();
  // Both layers must remove the member before its row is freed.
  for (int second = 0; second < 60 && node.stats().members == 8; ++second) node.advance(1s);
  ASSERT_LT(node.stats().members, 8u);
  ASSERT_LT(node.stats().nodes, 8u);
  node.take_events();
  for (std::uint32_t i = 100; i < 200; ++i) {
    const std::string name = "late-" + std::to_string(i);
    node.receive_message(numbered(name, i).alive(1));
  }
  EXPECT_EQ(node.stats().nodes, 8u);
  EXPECT_EQ(capacity_traces(node), 1u);
}

TEST(SwimAlive, LongNamesFillTheSlabBeforeTheRows) {
  EngineOptions options = LoneNode::options_named("me");
  options.capacity.members_max = 1000;
  options.capacity.member_slab_bytes = 20'000;
  LoneNode node(options);
  for (std::uint32_t i = 0; i < 1000; ++i) {
    std::string name = std::to_string(i);
    name.resize(1 + i % 255, 'x');  // covers every length, with some duplicate names
    node.receive_message(numbered(name, i).alive(1));
  }
  const Stats stats = node.stats();
  EXPECT_LT(stats.nodes, 1000u);
  EXPECT_GT(stats.nodes, 50u);
  EXPECT_GT(stats.counters.members_refused, 0u);
  EXPECT_EQ(capacity_traces(node), 1u);
}

TEST(SwimAlive, StoresMemberWithoutMetadataWhenSlabIsFull) {
  EngineOptions options = LoneNode::options_named("me");
  options.capacity.members_max = 1000;
  options.capacity.member_slab_bytes = 40'000;
  LoneNode node(options);
  for (std::uint32_t i = 0; i < 500; ++i) {
    std::string meta = "tags of " + std::to_string(i);
    meta.resize(400, '.');
    node.receive_message(numbered("n" + std::to_string(i), i).alive(1, as_bytes(meta)));
  }
  const Stats stats = node.stats();
  EXPECT_EQ(stats.nodes, 501u);
  EXPECT_GT(stats.counters.metadata_rejected, 400u);
  EXPECT_EQ(stats.counters.members_refused, 0u);
  EXPECT_EQ(capacity_traces(node), 1u);
}

TEST(SwimAlive, IdenticalMetadataIsStoredOnce) {
  EngineOptions options = LoneNode::options_named("me");
  options.capacity.members_max = 1000;
  options.capacity.member_slab_bytes = 40'000;
  LoneNode node(options);
  const std::string meta(400, '.');
  for (std::uint32_t i = 0; i < 900; ++i) {
    node.receive_message(numbered("n" + std::to_string(i), i).alive(1, as_bytes(meta)));
  }
  EXPECT_EQ(node.stats().nodes, 901u);
  EXPECT_EQ(node.stats().counters.metadata_rejected, 0u);
}

TEST(SwimRefute, RefutesEachAccusationWithHigherIncarnation) {
  EngineOptions options = LoneNode::options_named("me");
  options.swim.probe_interval = Duration::zero();
  LoneNode node(options);
  node.receive_message(Peer{.name = "peer"}.alive(1));
  node.receive_message(suspect("me", 1, "peer"));
  EXPECT_EQ(gossiped_incarnation(node, "me"), 2u);
  node.receive_message(suspect("me", 100, "peer"));
  EXPECT_EQ(gossiped_incarnation(node, "me"), 101u);
  node.receive_message(dead("me", 101, "peer"));
  EXPECT_EQ(gossiped_incarnation(node, "me"), 102u);
  node.receive_message(suspect("me", 50, "peer"));
  EXPECT_EQ(node.stats().incarnation, 102u) << "an older accusation";
  EXPECT_EQ(node.stats().health_score, 3u);
}

TEST(SwimRefute, RefutesAliveAboutItselfThatItDidNotSend) {
  LoneNode node = node_named("me");
  const Peer self{.name = "me", .host = 1};
  Alive own = self.alive(1);
  own.abilities = ability_extensions | ability_heartbeats | ability_logs | ability_log_relay;
  node.receive_message(own);
  EXPECT_EQ(node.stats().incarnation, 1u) << "identical to the node's own message";
  own.incarnation = Incarnation{4};
  node.receive_message(own);
  EXPECT_EQ(node.stats().incarnation, 5u) << "same content, higher incarnation";
  node.receive_message(self.alive(5, as_bytes("other")));
  EXPECT_EQ(node.stats().incarnation, 6u);
}

}  // namespace
}  // namespace starling::test
