// Tests event gossip among starling peers (core/event_gossip/rounds.h).
#include "core/event_gossip/rounds.h"

#include <gtest/gtest.h>

#include <map>
#include <set>

#include "tests/support/node_helpers.h"
#include "tests/support/sharded_node.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

Alive starling_alive(const std::string& name, const IpAddress& address, std::uint16_t port = 7946) {
  return {.incarnation = Incarnation{1},
          .node = name,
          .address = address.bytes(),
          .port = port,
          .meta = {},
          .versions = sane_versions,
          .abilities = ability_extensions};
}

// The events, ids and cookies that the node sent, by destination.
struct SentGossip {
  std::map<Endpoint, int> events, ids;
  std::set<Endpoint> with_cookie;
};
template <class SomeNode>
SentGossip sent_gossip(SomeNode& node) {
  SentGossip sent_gossip;
  for (const SentPacket& packet : node.take_packets()) {
    for (const ByteVector& message : packet.messages) {
      const auto type = std::to_integer<std::uint8_t>(message[0]);
      if (type == static_cast<std::uint8_t>(MessageType::user) &&
          message[1] == std::byte{static_cast<std::uint8_t>(SerfType::user_event)}) {
        ++sent_gossip.events[packet.to];
      }
      if (type != extension_message_type) continue;
      const auto extension = decode_extension(Bytes(message).subspan(1));
      const auto* known = std::get_if<EventIHave>(&extension->body);
      if (known != nullptr) sent_gossip.ids[packet.to] += static_cast<int>(known->ids.size());
      if (extension->cookie != SyncCookie{}) sent_gossip.with_cookie.insert(packet.to);
    }
  }
  return sent_gossip;
}

template <class SomeNode>
void add_starling_peers(SomeNode& node, int count, auto&& receive) {
  for (int i = 0; i < count; ++i) {
    const IpAddress address = IpAddress::v4(10, 0, 1, static_cast<std::uint8_t>(i + 1));
    receive(starling_alive("peer-" + std::to_string(i), address));
  }
  node.advance(20s);
  node.take_packets();
}
LoneNode node_among(int count) {
  LoneNode node = quiet_node();
  add_starling_peers(node, count, [&](const Alive& alive) { node.receive_message(alive); });
  return node;
}

commands::UserEvent gossiped_event(std::string_view name, std::string_view payload = {}) {
  return {.name = name, .payload = as_bytes(payload), .bypass_log = true};
}

TEST(EventGossipTest, SerfEventAboveThePacketSizeIsRelayedToStarlingPeers) {
  LoneNode node = node_among(3);
  const std::string payload(1'250, 'x');
  node.receive(
      user_datagram(UserEvent{.time = LamportTime{1}, .name = "e", .payload = as_bytes(payload)}));
  node.advance(2s);
  EXPECT_EQ(sent_gossip(node).events.size(), 3u);
}

TEST(EventGossipTest, OriginPushesEventOnceToFullFanout) {
  LoneNode node = node_among(99);
  node.command({.request_id = 1, .what = gossiped_event("deploy")});
  const SentGossip at_once = sent_gossip(node);
  EXPECT_EQ(at_once.events.size(), event_fanout(100));
  node.advance(10s);
  const SentGossip later = sent_gossip(node);
  EXPECT_TRUE(later.events.empty() && later.ids.empty()) << "there is only one round";
}

TEST(EventGossipTest, ReceiverAnnouncesIdOnce) {
  LoneNode node = node_among(99);
  const ByteVector event =
      user_datagram(UserEvent{.time = LamportTime{1}, .name = "deploy", .payload = as_bytes("v1")});
  node.receive(event);
  const SentGossip at_once = sent_gossip(node);
  EXPECT_TRUE(at_once.events.empty());
  EXPECT_EQ(at_once.ids.size(), event_fanout(100));
  EXPECT_EQ(at_once.with_cookie.size(), at_once.ids.size());
  node.receive(event);
  node.advance(10s);
  EXPECT_TRUE(sent_gossip(node).ids.empty());
}

TEST(EventGossipTest, FrequentEventsSharePackets) {
  LoneNode node = node_among(99);
  for (std::uint64_t time = 1; time <= 50; ++time) {
    node.receive(user_datagram(UserEvent{.time = LamportTime{time}, .name = "e", .payload = {}}));
    node.advance(2ms);
  }
  node.advance(200ms);
  std::size_t packets = 0;
  for (const SentPacket& packet : node.take_packets()) packets += packet.messages.empty() ? 0 : 1;
  EXPECT_LE(packets, 3 * event_fanout(100));
}

TEST(EventGossipTest, SerfPeerReceivesUsualNumberOfCopies) {
  LoneNode node = node_among(20);
  node.receive_message(Peer{.name = "serf", .host = 2}.alive(1));
  node.advance(20s);
  node.take_packets();
  const Endpoint serf_peer = Peer{.name = "serf", .host = 2}.endpoint();
  int copies = 0;
  constexpr int events = 400;
  for (std::uint64_t time = 1; time <= events; ++time) {
    node.receive(user_datagram(UserEvent{.time = LamportTime{time}, .name = "e", .payload = {}}));
    node.advance(2s);
    const SentGossip gossip = sent_gossip(node);
    copies += gossip.events.contains(serf_peer) ? gossip.events.at(serf_peer) : 0;
    EXPECT_LE(gossip.events.size(), 1u) << "starling peers get no copy from the broadcast queue";
    EXPECT_FALSE(gossip.ids.contains(serf_peer)) << "a Serf peer cannot decode IHAVE";
  }
  // 4 * ceil(log10(22 + 1)) packets, spread over 21 peers.
  EXPECT_NEAR(copies, events * 8.0 / 21, 45);
}

// An empty packet for a starling peer must not end the round before the Serf peer is served.
TEST(EventGossipTest, SerfPeerInSmallMixedClusterReceivesEveryEvent) {
  LoneNode node = node_among(3);
  node.receive_message(Peer{.name = "serf", .host = 2}.alive(1));
  node.advance(20s);
  node.take_packets();
  const Endpoint serf_peer = Peer{.name = "serf", .host = 2}.endpoint();
  for (std::uint64_t time = 1; time <= 300; ++time) {
    node.receive(user_datagram(UserEvent{.time = LamportTime{time}, .name = "e", .payload = {}}));
    node.advance(1s);
    EXPECT_TRUE(sent_gossip(node).events.contains(serf_peer)) << time;
  }
}

TEST(EventGossipTest, BurstOfEventsIsMostlyAnnouncedById) {
  LoneNode node = node_among(99);
  const std::string payload(20, 'x');
  for (int i = 0; i < 60; ++i) {
    const std::string name = "e" + std::to_string(i);
    node.command({.request_id = 1, .what = gossiped_event(name, payload)});
  }
  node.advance(500ms);
  const SentGossip gossip = sent_gossip(node);
  int events = 0, ids = 0;
  for (const auto& [to, count] : gossip.events) events += count;
  for (const auto& [to, count] : gossip.ids) ids += count;
  EXPECT_EQ(events + ids, 60 * static_cast<int>(event_fanout(100)));
  EXPECT_GT(ids, events);
}

TEST(EventGossipTest, UsesMemberlistGossipWhenDigestsAreDisabled) {
  EngineOptions options = LoneNode::options_named("me");
  options.swim.probe_interval = options.swim.push_pull_interval = Duration::zero();
  options.swim.digests = false;
  LoneNode node(options);
  add_starling_peers(node, 20, [&](const Alive& alive) { node.receive_message(alive); });
  node.receive(user_datagram(UserEvent{.time = LamportTime{1}, .name = "e", .payload = {}}));
  node.advance(5s);
  const SentGossip gossip = sent_gossip(node);
  EXPECT_EQ(gossip.events.size(), 8u);
  EXPECT_TRUE(gossip.ids.empty());
}

TEST(EventGossipTest, ForwardedEventCarriesRuleAndHopCount) {
  LoneNode node = node_among(99);
  node.command(
      {.request_id = 1,
       .what = commands::UserEvent{
           .name = "alarm", .payload = {}, .gossip = {.kind = StopKind::hops, .limit = 5}}});
  ByteVector event;
  for (const SentPacket& packet : node.take_packets()) {
    for (const ByteVector& message : packet.messages) event = message;
  }
  Scratch scratch;
  const auto decoded = decode_user_event(Bytes(event).subspan(2), scratch);
  ASSERT_TRUE(decoded);
  const Bytes part = find_event_part(decoded->parts, EventPart::gossip);
  EXPECT_EQ(to_vector(part), (ByteVector{std::byte{3}, std::byte{5}, std::byte{0}, std::byte{1}}));

  // The next node forwards the full event with the hop count incremented.
  LoneNode next = node_among(99);
  next.receive(event);
  std::size_t copies = 0;
  for (const SentPacket& packet : next.take_packets()) {
    for (const ByteVector& message : packet.messages) {
      scratch.reset();
      const auto passed = decode_user_event(Bytes(message).subspan(2), scratch);
      ASSERT_TRUE(passed);
      EXPECT_EQ(find_event_part(passed->parts, EventPart::gossip).back(), std::byte{2});
      ++copies;
    }
  }
  EXPECT_EQ(copies, event_fanout(100));
}

// Returns a datagram that carries an event with this stop rule.
ByteVector event_with_rule(StopRule rule) {
  GossipPartBuffer buffer;
  return user_datagram(UserEvent{
      .time = LamportTime{1}, .name = "e", .payload = {}, .parts = gossip_part(rule, buffer)});
}

TEST(EventGossipTest, FirstCopyDoesNotCountAsDuplicate) {
  LoneNode node = node_among(99);
  const ByteVector event = event_with_rule({.kind = StopKind::saturate});
  node.receive(event);
  for (int again = 1; again <= 3; ++again) {
    sent_gossip(node);
    node.advance(300ms);
    EXPECT_FALSE(sent_gossip(node).events.empty())
        << "stopped after " << again - 1 << " duplicates";
    node.receive(event);
  }
  sent_gossip(node);
  node.advance(1s);
  EXPECT_TRUE(sent_gossip(node).events.empty());
}

// Returns the number of rounds in which a node sends its event checksum. In each round, `answers`
// of the three targets reply that their checksum is equal, and the other replies are lost.
std::uint32_t rounds_of_checksums(std::size_t answers) {
  LoneNode node = node_among(99);
  node.receive(event_with_rule({.kind = StopKind::digest}));
  std::uint32_t sums = 0;
  for (int step = 0; step < 400; ++step) {
    std::size_t answered = 0;
    for (const SentPacket& packet : node.take_packets()) {
      for (const ByteVector& message : packet.messages) {
        if (message[0] != std::byte{extension_message_type}) continue;
        const auto extension = decode_extension(Bytes(message).subspan(1));
        if (!std::holds_alternative<ComparisonMessage>(extension->body)) continue;
        ++sums;
        if (answered++ >= answers) continue;
        std::array<std::byte, 16> buffer;
        Writer out(buffer);
        encode({}, ComparisonMessage{.echoed_cookie = extension->cookie, .body = SetEquals{}}, out);
        node.receive(out.written(), packet.to);
      }
    }
    node.advance(20ms);
  }
  return sums / 3;
}

TEST(EventGossipTest, RoundWithLostChecksumReplyIsNotIdle) {
  EXPECT_EQ(rounds_of_checksums(3), 3u);
  EXPECT_EQ(rounds_of_checksums(2), stop_rounds(3, 100)) << "only the overall round limit applies";
}

// Serf ignores the stop rule, so the rule must not push an event over Serf's size limit.
TEST(EventGossipTest, StopRuleDoesNotCountTowardEventSize) {
  LoneNode node = node_among(3);
  std::string payload(node.options().serf.user_event_bytes_max - 40, 'x');
  const auto send = [&](StopRule rule) {
    node.take_events();
    node.command(
        {.request_id = 1,
         .what = commands::UserEvent{.name = "e", .payload = as_bytes(payload), .gossip = rule}});
    const std::vector<Done> done = finished(node);
    return done.size() == 1 && done[0].result == CommandResult::ok;
  };
  while (send({})) payload += 'x';
  payload.pop_back();
  EXPECT_TRUE(send({.kind = StopKind::hops, .limit = 9, .fanout = 9}));
}

TEST(EventGossipTest, GatewayReceivesOneAnnouncement) {
  LoneNode node = quiet_node();
  const IpAddress gateway = IpAddress::v4(10, 0, 2, 1);
  for (int i = 0; i < 40; ++i)
    node.receive_message(starling_alive("hosted-" + std::to_string(i), gateway));
  add_starling_peers(node, 9, [&](const Alive& alive) { node.receive_message(alive); });
  node.receive(user_datagram(UserEvent{.time = LamportTime{1}, .name = "e", .payload = {}}));
  const SentGossip gossip = sent_gossip(node);
  EXPECT_GE(gossip.ids.size(), 7u);
  for (const auto& [to, ids] : gossip.ids) EXPECT_EQ(ids, 1) << to.address.bytes().size();
}

TEST(EventGossipTest, RoundReachesMembersOfAllShards) {
  EngineOptions options = LoneNode::options_named("me");
  options.swim.probe_interval = options.swim.push_pull_interval = Duration::zero();
  ShardedNode node(options, 3);
  add_starling_peers(node, 5, [&](const Alive& alive) { node.receive_message(0, alive); });
  node.command({.request_id = 1, .what = gossiped_event("deploy")});
  EXPECT_EQ(sent_gossip(node).events.size(), 5u) << "the fan-out covers this small cluster";
  node.receive(1, user_datagram(UserEvent{.time = LamportTime{9}, .name = "other", .payload = {}}));
  node.advance(1s);
  const SentGossip gossip = sent_gossip(node);
  EXPECT_EQ(gossip.ids.size(), 5u);
  EXPECT_EQ(gossip.with_cookie.size(), 5u);
}

}  // namespace
}  // namespace starling::test
