// Tests of which member updates are gossiped in full and which by id.
#include "core/node/member_announce.h"

#include <gtest/gtest.h>

#include <map>
#include <set>

#include "tests/support/node_helpers.h"
#include "tests/support/sharded_node.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

const VersionNumbers starling_versions = write_versions({.abilities = ability_extensions});

Alive in_kind(Alive alive) {
  alive.versions = starling_versions;
  return alive;
}

// Returns a node that knows `starling_peers` starling peers, at 127.0.0.2 and up.
LoneNode node_among(std::uint8_t starling_peers) {
  LoneNode node = quiet_node();
  for (std::uint8_t i = 0; i < starling_peers; ++i) {
    const std::string name = "starling-" + std::to_string(i);
    const Peer peer{.name = name, .host = static_cast<std::uint8_t>(i + 2)};
    node.receive_message(in_kind(peer.alive(1)));
  }
  node.advance(20s);
  node.take_packets();
  return node;
}

// How often the node sent an update about one member to each peer.
struct Told {
  std::map<Endpoint, int> in_full, by_id;
  std::set<SyncCookie> cookies;
  int count() const {
    int sum = 0;
    for (const auto* told : {&in_full, &by_id}) {
      for (const auto& [to, times] : *told) sum += times;
    }
    return sum;
  }
};
template <class SomeNode>
Told told(SomeNode& node, std::string_view name) {
  Told told;
  for (const SentPacket& packet : node.take_packets()) {
    for (const ByteVector& message : packet.messages) {
      if (peek_node(message) == name) ++told.in_full[packet.to];
      if (!is_about_members(message)) continue;
      const ExtensionMessage extension = decode_extension(Bytes(message).subspan(1)).value();
      told.cookies.insert(extension.cookie);
      std::get<MemberIHave>(extension.body).ids.for_each([&](const MemberId& id) {
        if (id.name == to_number(hash_name(name))) ++told.by_id[packet.to];
      });
    }
  }
  return told;
}

TEST(MemberAnnounce, StarlingPeersGetOnlyIdsForJoinsAndTagChanges) {
  LoneNode node = node_among(20);
  const Peer changed{.name = "starling-3", .host = 5}, unheard_of{.name = "new", .host = 50};
  for (const Alive& news : {changed.alive(2, as_bytes("role=web")), unheard_of.alive(1)}) {
    node.receive_message(in_kind(news));
    node.advance(20s);
    const Told found = told(node, news.node);
    EXPECT_TRUE(found.in_full.empty()) << news.node;
    EXPECT_EQ(found.count(), 8) << "memberlist's transmit limit: 4 ceil(log10(23))";
    EXPECT_FALSE(found.cookies.contains(SyncCookie{}));
  }
}

TEST(MemberAnnounce, UrgentUpdatesAreSentInFull) {
  LoneNode node = node_among(20);
  const auto in_full_only = [&](std::string_view name, const char* why) {
    node.advance(200ms);
    const Told found = told(node, name);
    EXPECT_FALSE(found.in_full.empty()) << why;
    EXPECT_TRUE(found.by_id.empty()) << why;
  };
  node.receive_message(suspect("starling-3", 1, "starling-4"));
  in_full_only("starling-3", "a suspicion");
  node.receive_message(
      in_kind(Peer{.name = "starling-3", .host = 5}.alive(2, as_bytes("role=web"))));
  in_full_only("starling-3", "a refutation that also changes tags");
  node.receive_message(in_kind(Peer{.name = "starling-5", .host = 7}.alive(2)));
  in_full_only("starling-5", "a refutation of an unseen suspicion");
  node.receive_message(dead("starling-6", 1, "starling-4"));
  in_full_only("starling-6", "a death");
  node.receive_message(in_kind(Peer{.name = "starling-6", .host = 8}.alive(2)));
  in_full_only("starling-6", "a rejoin");
  node.receive_message(suspect("me", 1, "starling-4"));
  in_full_only("me", "a refutation by the local member");
}

TEST(MemberAnnounce, SerfPeersGetFullMessages) {
  LoneNode node = node_among(20);
  node.receive_message(Peer{.name = "serf", .host = 100}.alive(1));
  node.advance(20s);
  node.take_packets();
  const Endpoint stranger = Peer{.name = "serf", .host = 100}.endpoint();
  int copies = 0;
  constexpr std::uint32_t changes = 400;
  for (std::uint32_t i = 2; i < changes + 2; ++i) {
    const std::string meta = std::to_string(i);
    node.receive_message(in_kind(Peer{.name = "starling-3", .host = 5}.alive(i, as_bytes(meta))));
    node.advance(3s);
    const Told found = told(node, "starling-3");
    EXPECT_EQ(found.count(), 8);
    EXPECT_FALSE(found.by_id.contains(stranger)) << "Serf cannot decode ids";
    for (const auto& [to, times] : found.in_full) {
      EXPECT_EQ(to, stranger);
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
    const auto hear = [&](std::size_t i, std::uint32_t incarnation, const std::string& meta) {
      const Peer peer{.name = names[i], .host = static_cast<std::uint8_t>(i + 2)};
      const Alive alive = peer.alive(incarnation, as_bytes(meta));
      node.receive_message(incarnation % shards, i % 2 == 0 ? in_kind(alive) : alive);
    };
    for (std::size_t i = 0; i < names.size(); ++i) hear(i, 1, "");
    node.advance(20s);
    node.take_packets();
    for (std::uint32_t i = 0; i < 200; ++i) {
      hear(i % 4, i + 2, std::to_string(i));
      node.advance(3s);
      const Told found = told(node, names[i % 4]);
      EXPECT_EQ(found.in_full.size() + found.by_id.size(), 4u) << shards << " shards, change " << i;
      EXPECT_EQ(found.by_id.size(), 2u) << "the starling peers";
    }
  }
}

// A long period with a single peer must not skew the later distribution of packets.
TEST(MemberAnnounce, ReachesNewMembersAfterLongTimeWithOnePeer) {
  EngineOptions options = LoneNode::options_named("me");
  options.swim.probe_interval = options.swim.push_pull_interval = Duration::zero();
  ShardedNode node(options, 2);
  const auto hear = [&](std::uint8_t host, std::uint32_t incarnation) {
    const std::string name = "member-" + std::to_string(host), meta = std::to_string(incarnation);
    const Peer peer{.name = name, .host = host};
    node.receive_message(0, in_kind(peer.alive(incarnation, as_bytes(meta))));
    return name;
  };
  hear(2, 1);
  for (int hour = 0; hour < 3; ++hour) node.advance(1h);
  // Add members to both shards.
  for (std::uint8_t host = 3; host < 8; ++host) hear(host, 1);
  node.advance(20s);
  for (std::uint8_t host = 2; host < 8; ++host) {
    node.take_packets();
    const std::string name = hear(host, 2);
    node.advance(3s);
    EXPECT_GE(told(node, name).by_id.size(), 4u) << name;
  }
}

// The space saved in packets to starling peers must not reduce the copies that Serf peers get.
TEST(MemberAnnounce, SerfPeersGetUsualCopiesDuringBurstOfUpdates) {
  const auto copies_of = [](bool ours_by_id) {
    LoneNode node = node_among(0);
    std::vector<std::string> names;
    for (int i = 0; i < 20; ++i) names.push_back("starling-" + std::to_string(i));
    const auto hear = [&](std::size_t i, std::uint32_t incarnation, Bytes meta) {
      const Peer peer{.name = names[i], .host = static_cast<std::uint8_t>(i + 2)};
      const Alive alive = peer.alive(incarnation, meta);
      node.receive_message(ours_by_id && i >= 5 ? in_kind(alive) : alive);
    };
    for (std::size_t i = 0; i < names.size(); ++i) hear(i, 1, {});
    node.advance(20s);
    node.take_packets();
    int copies = 0;
    for (std::uint32_t round = 2; round < 60; ++round) {
      const std::string meta(400, static_cast<char>('a' + round % 26));
      for (std::size_t i = 0; i < names.size(); ++i) hear(i, round, as_bytes(meta));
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
