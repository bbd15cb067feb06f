// Sending and receiving direct messages through a node.
#include "core/direct/direct_messages.h"

#include <map>

#include <gtest/gtest.h>

#include "tests/support/message_json.h"
#include "tests/support/message_pair.h"
#include "tests/support/node_helpers.h"
#include "tests/support/sync_cookie.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

struct SentMessage {
  Endpoint to;
  SyncCookie cookie, echoed_cookie;
  std::string content;
};
std::vector<SentMessage> sent_direct_messages(LoneNode& node) {
  std::vector<SentMessage> found;
  for (const SentPacket& packet : node.take_packets()) {
    for (const ByteVector& message : packet.messages) {
      if (message[0] != std::byte{extension_message_type}) continue;
      const auto extension = decode_extension(body_of(message));
      if (const auto* frame = std::get_if<DirectMessageFrame>(&extension->body)) {
        found.push_back({packet.to, extension->cookie, frame->echoed_cookie,
                         std::string(as_text(frame->content))});
      }
    }
  }
  return found;
}

// Returns a node that knows one starling peer and one Serf peer.
LoneNode node_with_mixed_peers() {
  LoneNode node = quiet_node();
  const Peer ours{.name = "ours", .host = 101};
  Alive alive = ours.alive(1);
  alive.abilities = ability_extensions;
  node.receive_message(alive);
  const Peer serfs{.name = "serfs", .host = 102};
  node.receive_message(serfs.alive(1));
  node.take_packets();
  node.take_events();
  return node;
}

TEST(DirectMessages, RandomRecipientIsOneOfTheFewPeersWithTheService) {
  for (const std::uint32_t shards : {1u, 4u}) {
    ShardedNode node(NodePair::options_at("me", 1), shards);
    for (std::uint16_t port = 1; port <= 1'000; ++port) {
      Versions versions{.abilities = ability_extensions};
      if (port > 2) versions.abilities |= ability_lacks_kv;
      if (port != 3) versions.abilities |= ability_lacks_ordering;
      const std::string name = std::to_string(port);
      const Peer peer{.name = name};
      Alive alive = peer.alive(1);
      alive.port = port;
      alive.abilities = versions.abilities;
      node.receive_message(0, alive);
    }
    const auto recipients = [&](DirectMessageKind kind) {
      const std::array content{static_cast<std::byte>(kind)};
      node.take_packets();
      for (int i = 0; i < 200; ++i)
        node.command({.what = commands::DirectMessage{.content = content}});
      const std::vector<SentPacket> packets = node.take_packets();
      EXPECT_EQ(packets.size(), 200u);
      std::set<int> ports;
      for (const SentPacket& packet : packets) ports.insert(packet.to.port);
      return ports;
    };
    EXPECT_EQ(recipients(DirectMessageKind::kv_probe), (std::set{1, 2}));
    EXPECT_EQ(recipients(DirectMessageKind::failed_request), (std::set{3}));
    EXPECT_GT(recipients(DirectMessageKind::path_request).size(), 100u);
  }
}

TEST(DirectMessages, RandomRecipientIsUniformAfterServicesChangeAndSlotsAreReused) {
  for (const std::uint32_t shards : {1u, 4u}) {
    EngineOptions options = NodePair::options_at("me", 1);
    options.swim.gossip_to_the_dead_time = 1ms;
    options.swim.probe_interval = 1s;
    ShardedNode node(options, shards);
    std::uint32_t incarnation = 0;
    const auto announce = [&](int port, bool has_kv) {
      const std::string name = std::to_string(port);
      const Peer peer{.name = name};
      Alive alive = peer.alive(++incarnation);
      alive.port = static_cast<std::uint16_t>(port);
      alive.abilities = ability_extensions;
      if (!has_kv) alive.abilities |= ability_lacks_kv;
      node.receive_message(0, alive);
    };
    const auto leave = [&](int port) {
      const std::string name = std::to_string(port);
      node.receive_message(0, dead(name, incarnation, name));
      node.command({.what = commands::ForceLeave{.name = name, .prune = true}});
    };
    const auto expect_recipients = [&](const std::vector<int>& ports) {
      const std::array content{static_cast<std::byte>(DirectMessageKind::kv_probe)};
      node.take_packets();
      for (std::size_t i = 0; i < 200 * ports.size(); ++i)
        node.command({.what = commands::DirectMessage{.content = content}});
      std::map<int, int> counts;
      for (const SentPacket& packet : node.take_packets()) ++counts[packet.to.port];
      EXPECT_EQ(counts.size(), ports.size());
      for (const int port : ports) EXPECT_NEAR(counts[port], 200, 55) << port;
    };
    for (int port = 2'001; port <= 2'020; ++port) announce(port, true);
    for (int port = 2'001; port <= 2'020; ++port) leave(port);
    node.advance(60s);  // frees their slots
    for (int port = 1; port <= 900; ++port) announce(port, port <= 3 || port % 300 == 0);
    std::set<std::uint32_t> rows;
    for (const CapturedEvent& event : node.take_events()) {
      if (const auto* member = event.as<events::Member>()) rows.insert(member->number);
    }
    ASSERT_LT(rows.size(), 910u) << "most of the 20 slots must have been reused";
    expect_recipients({1, 2, 3, 300, 600, 900});
    announce(2, false);
    announce(64, true);
    leave(600);
    expect_recipients({1, 3, 64, 300, 900});
  }
}

TEST(DirectMessages, MissingServiceIsLearnedFromAJoin) {
  MessagePair pair(ClusterProtocol::serf, [](EngineOptions& options) {
    options.services.kv = options.name == "a";
    options.swim.retransmit_mult = 0;
  });
  ASSERT_EQ(pair.join(), CommandResult::ok);
  const auto send = [&](DirectMessageKind kind) {
    return pair.execute(
        commands::DirectMessage{.content = std::array{static_cast<std::byte>(kind)}});
  };
  EXPECT_EQ(send(DirectMessageKind::kv_probe), CommandResult::no_recipient);
  EXPECT_EQ(send(DirectMessageKind::failed_request), CommandResult::ok);
}

TEST(DirectMessages, AreSentOnlyToStarlingPeers) {
  LoneNode node = node_with_mixed_peers();
  const auto send_to = [&](std::string_view to) {
    node.command(
        {.request_id = 5, .what = commands::DirectMessage{.to = to, .content = as_bytes("hello")}});
    return finished(node);
  };
  EXPECT_EQ(send_to("ours"), (std::vector<Done>{{5, CommandResult::ok, ""}}));
  const std::vector<SentMessage> sent = sent_direct_messages(node);
  ASSERT_EQ(sent.size(), 1u);
  EXPECT_EQ(sent[0].to.address, IpAddress::v4(127, 0, 0, 101));
  EXPECT_EQ(sent[0].content, "hello");
  EXPECT_EQ(sent[0].echoed_cookie, SyncCookie{});
  for (int i = 0; i < 10; ++i) {
    send_to("");
    EXPECT_EQ(sent_direct_messages(node).at(0).to, sent[0].to) << "there is only one starling peer";
  }
  for (const std::string_view unreachable : {"serfs", "unknown"}) {
    EXPECT_EQ(send_to(unreachable), (std::vector<Done>{{5, CommandResult::no_recipient, ""}}));
    EXPECT_TRUE(sent_direct_messages(node).empty());
  }
}

TEST(DirectMessages, ReportWhetherSenderAddressIsProven) {
  LoneNode node = node_with_mixed_peers();
  const Endpoint peer{IpAddress::v4(127, 0, 0, 101), 7946};
  const auto receive = [&](SyncCookie echoed_cookie) {
    std::array<std::byte, 64> buffer;
    Writer out(buffer);
    encode(SyncCookie{77},
           DirectMessageFrame{.echoed_cookie = echoed_cookie, .content = as_bytes("hi")}, out);
    node.receive(to_vector(out.written()), peer);
    const std::vector<CapturedEvent> events = node.take_events();
    EXPECT_EQ(events.size(), 1u);
    return *events.at(0).as<events::DirectMessage>();
  };
  const events::DirectMessage first = receive({});
  EXPECT_EQ(first.at, peer);
  EXPECT_EQ(first.cookie, SyncCookie{77});
  EXPECT_FALSE(first.proven);

  node.command(
      {.what = commands::DirectMessage{.at = peer, .echoed_cookie = first.cookie, .content = {}}});
  const std::vector<SentMessage> answer = sent_direct_messages(node);
  ASSERT_EQ(answer.size(), 1u);
  EXPECT_EQ(answer[0].to, peer);
  EXPECT_EQ(answer[0].echoed_cookie, SyncCookie{77});
  EXPECT_TRUE(receive(answer[0].cookie).proven);
}

// A request is padded to the size of its response, and the datagram is then compressed.
TEST(DirectMessages, AreDeliveredWhenHighlyCompressed) {
  LoneNode node = node_with_mixed_peers();
  const std::string content(direct_message_bytes_max, '\0');
  std::array<std::byte, 2'048> buffer;
  Writer out(buffer);
  encode(SyncCookie{77}, DirectMessageFrame{.echoed_cookie = {}, .content = as_bytes(content)},
         out);
  const ByteVector packed = deflate(out.written());
  ASSERT_LT(packed.size(), content.size() / 8);
  node.receive(packed);
  const std::vector<CapturedEvent> events = node.take_events();
  ASSERT_EQ(events.size(), 1u);
  EXPECT_NE(events[0].as<events::DirectMessage>(), nullptr);
}

TEST(DirectMessages, AreRejectedAboveSizeLimit) {
  LoneNode node = node_with_mixed_peers();
  const std::string longest(direct_message_bytes_max, 'x');
  node.command({.request_id = 5,
                .what = commands::DirectMessage{.to = "ours", .content = as_bytes(longest)}});
  EXPECT_EQ(finished(node), (std::vector<Done>{{5, CommandResult::ok, ""}}));
  EXPECT_EQ(sent_direct_messages(node).at(0).content, longest);
  node.command({.request_id = 5,
                .what = commands::DirectMessage{.to = "ours", .content = as_bytes(longest + "x")}});
  EXPECT_EQ(finished(node), (std::vector<Done>{{5, CommandResult::too_large, ""}}));
}

}  // namespace
}  // namespace starling::test
