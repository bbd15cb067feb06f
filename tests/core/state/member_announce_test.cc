// Tests of which member updates are gossiped in full and which by id.
#include "core/state/member_announce.h"

#include <gtest/gtest.h>

#include <map>
#include <set>

#include "tests/support/node_helpers.h"
#include "tests/support/sharded_node.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

Alive with_extensions(Alive alive) {
  alive.abilities = ability_extensions;
  return alive;
}

// Returns a node that knows `starling_peers` starling peers, at 127.0.0.2 and up.
LoneNode node_with_starling_peers(std::uint8_t starling_peers) {
  LoneNode node = quiet_node();
  for (std::uint8_t i = 0; i < starling_peers; ++i) {
    const std::string name = "starling-" + std::to_string(i);
    const Peer peer{.name = name, .host = static_cast<std::uint8_t>(i + 2)};
    node.receive_message(with_extensions(peer.alive(1)));
  }
  node.advance(20s);
  node.take_packets();
  return node;
}

// How often the node sent an update about one member to each peer.
struct SentUpdates {
  std::map<Endpoint, int> full_message, by_id;
  std::set<SyncCookie> cookies;
  int count() const {
    int sum = 0;
    for (const auto* sent_updates : {&full_message, &by_id}) {
      for (const auto& [to, times] : *sent_updates) sum += times;
    }
    return sum;
  }
};
template <class SomeNode>
SentUpdates sent_updates(SomeNode& node, std::string_view name) {
  SentUpdates sent_updates;
  for (const SentPacket& packet : node.take_packets()) {
    for (const ByteVector& message : packet.messages) {
      if (peek_node(message) == name) ++sent_updates.full_message[packet.to];
      if (!is_about_members(message)) continue;
      const ExtensionMessage extension = decode_extension(Bytes(message).subspan(1)).value();
      sent_updates.cookies.insert(extension.cookie);
      std::get<MemberIHave>(extension.body).ids.for_each([&](const MemberId& id) {
        if (id.name == to_number(hash_name(name))) ++sent_updates.by_id[packet.to];
      });
    }
  }
  return sent_updates;
}

TEST(MemberAnnounce, StarlingPeersGetOnlyIdsForJoinsAndTagChanges) {
  LoneNode node = node_with_starling_peers(20);
  const Peer changed{.name = "starling-3", .host = 5}, new_member{.name = "new", .host = 50};
  for (const Alive& update : {changed.alive(2, as_bytes("role=web")), new_member.alive(1)}) {
    node.receive_message(with_extensions(update));
    node.advance(20s);
    const SentUpdates found = sent_updates(node, update.node);
    EXPECT_TRUE(found.full_message.empty()) << update.node;
    EXPECT_EQ(found.count(), 8) << "memberlist's transmit limit: 4 ceil(log10(23))";
    EXPECT_FALSE(found.cookies.contains(SyncCookie{}));
  }
}

TEST(MemberAnnounce, UrgentUpdatesAreSentInFull) {
  LoneNode node = node_with_starling_peers(20);
  const auto in_full_only = [&](std::string_view name, const char* why) {
    node.advance(200ms);
    const SentUpdates found = sent_updates(node, name);
    EXPECT_FALSE(found.full_message.empty()) << why;
    EXPECT_TRUE(found.by_id.empty()) << why;
  };
  node.receive_message(suspect("starling-3", 1, "starling-4"));
  in_full_only("starling-3", "a suspicion");
  node.receive_message(
      with_extensions(Peer{.name = "starling-3", .host = 5}.alive(2, as_bytes("role=web"))));
  in_full_only("starling-3", "a refutation that also changes tags");
  node.receive_message(with_extensions(Peer{.name = "starling-5", .host = 7}.alive(2)));
  in_full_only("starling-5", "a refutation of an unseen suspicion");
  node.receive_message(dead("starling-6", 1, "starling-4"));
  in_full_only("starling-6", "a death");
  node.receive_message(with_extensions(Peer{.name = "starling-6", .host = 8}.alive(2)));
  in_full_only("starling-6", "a rejoin");
  node.receive_message(suspect("me", 1, "starling-4"));
  in_full_only("me", "a refutation by the local member");
}

TEST(MemberAnnounce, SerfPeersGetFullMessages) {
  LoneNode node = node_with_starling_peers(20);
  node.receive_message(Peer{.name = "serf", .host = 100}.alive(1));
  node.advance(20s);
  node.take_packets();
  const Endpoint serf_peer = Peer{.name = "serf", .host = 100}.endpoint();
  int copies = 0;
  constexpr std::uint32_t changes = 400;
  for (std::uint32_t i = 2; i < changes + 2; ++i) {
    const std::string meta = std::to_string(i);
    node.receive_message(
        with_extensions(Peer{.name = "starling-3", .host = 5}.alive(i, as_bytes(meta))));
    node.advance(3s);
    const SentUpdates found = sent_updates(node, "starling-3");
    EXPECT_EQ(found.count(), 8);
    EXPECT_FALSE(found.by_id.contains(serf_peer)) << "Serf cannot decode ids";
    for (const auto& [to, times] : found.full_message) {
      EXPECT_EQ(to, serf_peer);
      copies += times;
    }
  }
  EXPECT_NEAR(copies, changes * 8.0 / 21, 45) << "as many as in a pure Serf cluster";
}

// An update is sent four times, which must reach four members whichever shards own them.
TEST(MemberAnnounce, ReachesAllMembersOfSmallClusterWithSeveralShards) {
  EngineOptions options = LoneNode::options_named("me");
  options.swim.probe_interval = options.swim.push_pull_interval = Duration::zero();
  for (const std::uint32_t shards : {2u, 3u}) {
    ShardedNode node(options, shards);
    const std::array<std::string, 4> names{"starling-1", "serf-1", "starling-2", "serf-2"};
    const auto receive_alive = [&](std::size_t i, std::uint32_t incarnation,
                                   const std::string& meta) {
      const Peer peer{.name = names[i], .host = static_cast<std::uint8_t>(i + 2)};
      const Alive alive = peer.alive(incarnation, as_bytes(meta));
      node.receive_message(incarnation % shards, i % 2 == 0 ? with_extensions(alive) : alive);
    };
    for (std::size_t i = 0; i < names.size(); ++i) receive_alive(i, 1, "");
    node.advance(20s);
    node.take_packets();
    for (std::uint32_t i = 0; i < 200; ++i) {
      receive_alive(i % 4, i + 2, std::to_string(i));
      node.advance(3s);
      const SentUpdates found = sent_updates(node, names[i % 4]);
      EXPECT_EQ(found.full_message.size() + found.by_id.size(), 4u)
          << shards << " shards, change " << i;
      EXPECT_EQ(found.by_id.size(), 2u) << "the starling peers";
    }
  }
}

// A long period with a single peer must not skew the later distribution of packets.
TEST(MemberAnnounce, ReachesNewMembersAfterLongTimeWithOnePeer) {
  EngineOptions options = LoneNode::options_named("me");
  options.swim.probe_interval = options.swim.push_pull_interval = Duration::zero();
  ShardedNode node(options, 2);
  const auto receive_alive = [&](std::uint8_t host, std::uint32_t incarnation) {
    const std::string name = "member-" + std::to_string(host), meta = std::to_string(incarnation);
    const Peer peer{.name = name, .host = host};
    node.receive_message(0, with_extensions(peer.alive(incarnation, as_bytes(meta))));
    return name;
  };
  receive_alive(2, 1);
  for (int hour = 0; hour < 3; ++hour) node.advance(1h);
  // Add members to both shards.
  for (std::uint8_t host = 3; host < 8; ++host) receive_alive(host, 1);
  node.advance(20s);
  for (std::uint8_t host = 2; host < 8; ++host) {
    node.take_packets();
    const std::string name = receive_alive(host, 2);
    node.advance(3s);
    EXPECT_GE(sent_updates(node, name).by_id.size(), 4u) << name;
  }
}

// The space saved in packets to starling peers must not reduce the copies that Serf peers get.
TEST(MemberAnnounce, SerfPeersGetUsualCopiesDuringBurstOfUpdates) {
  const auto copies_of = [](bool use_ids) {
    LoneNode node = node_with_starling_peers(0);
    std::vector<std::string> names;
    for (int i = 0; i < 20; ++i) names.push_back("starling-" + std::to_string(i));
    const auto receive_alive = [&](std::size_t i, std::uint32_t incarnation, Bytes meta) {
      const Peer peer{.name = names[i], .host = static_cast<std::uint8_t>(i + 2)};
      const Alive alive = peer.alive(incarnation, meta);
      node.receive_message(use_ids && i >= 5 ? with_extensions(alive) : alive);
    };
    for (std::size_t i = 0; i < names.size(); ++i) receive_alive(i, 1, {});
    node.advance(20s);
    node.take_packets();
    int copies = 0;
    for (std::uint32_t round = 2; round < 60; ++round) {
      const std::string meta(400, static_cast<char>('a' + round % 26));
      for (std::size_t i = 0; i < names.size(); ++i) receive_alive(i, round, as_bytes(meta));
      node.advance(10s);
      for (const SentPacket& packet : node.take_packets()) {
        const auto host = std::to_integer<int>(packet.to.address.bytes()[3]);
        for (const ByteVector& message : packet.messages) {
          copies += host < 7 && message[0] == std::byte{4} ? 1 : 0;
        }
      }
    }
    return copies;
  };
  const int usual = copies_of(false);
  EXPECT_NEAR(copies_of(true), usual, usual * 0.1);
}

}  // namespace
}  // namespace starling::test
