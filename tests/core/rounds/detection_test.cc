// Tests heartbeats, quorum probes, flap damping and host failure together
// (core/rounds/heartbeat.h), among simulated peers whose acks each test delays or drops.
#include <gtest/gtest.h>

#include <functional>
#include <map>

#include "core/rounds/heartbeat.h"
#include "tests/support/node_helpers.h"
#include "tests/support/sharded_node.h"
#include "wire/tags.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

ByteVector meta_of(std::string_view detect) {
  if (detect.empty()) return {};
  std::array<std::byte, 64> buffer;
  Writer out(buffer);
  const Tag tag{detect_tag, detect};
  encode_meta({&tag, 1}, out);
  return to_vector(out.written());
}

EngineOptions quiet_options() {
  EngineOptions options = LoneNode::options_named("me");
  options.swim.push_pull_interval = Duration::zero();
  options.swim.stream_pings = false;
  options.serf.reconnect_interval = Duration::zero();
  return options;
}

// Simulates peers p0, p1, ... at hosts 10, 11, ... Each ack arrives after a delay, or never
// (nullopt).
struct World {
  using Delay = std::function<std::optional<Duration>(int peer)>;
  using Relay = std::function<std::optional<Duration>(int voter, int accused)>;

  World(LoneNode& tested, int peers, std::string_view detect, std::string_view first = "")
      : node(tested) {
    for (int i = 0; i < peers; ++i) {
      const ByteVector meta = meta_of(i == 0 && !first.empty() ? first : detect);
      node.receive_message(peer(i).alive(1, meta));
    }
  }
  static Peer peer(int i) {
    names[static_cast<std::size_t>(i)] = "p" + std::to_string(i);
    return {.name = names[static_cast<std::size_t>(i)], .host = static_cast<std::uint8_t>(10 + i)};
  }
  static inline std::array<std::string, 200> names;

  void run(Duration duration) {
    for (const Instant end = node.now() + duration; node.now() < end;) {
      node.advance(1ms);
      for (const SentPacket& packet : node.take_packets()) take(packet);
      while (!due.empty() && due.begin()->first <= node.now()) {
        const SequenceNumber number = due.begin()->second;
        due.erase(due.begin());
        node.receive_message(Ack{.sequence = number, .payload = {}});
        for (const SentPacket& packet : node.take_packets()) take(packet);
      }
      for (const CapturedEvent& kept : node.take_events()) {
        if (kept.is(MemberEventKind::failed)) failed.emplace(kept.name(), node.now());
      }
    }
  }
  void take(const SentPacket& packet) {
    const int to = std::to_integer<int>(packet.to.address.bytes()[3]) - 10;
    ++packets[to];
    Scratch scratch;
    for (const ByteVector& message : packet.messages) {
      const auto type = static_cast<MessageType>(message.front());
      if (type == MessageType::ping) {
        const auto ping = decode_ping(body_of(message), scratch);
        if (ping->digest_summary.size() == 1) ++heartbeats[to];
        if (const auto after = direct(to)) due.emplace(node.now() + *after, ping->sequence);
      } else if (type == MessageType::indirect_ping) {
        const auto ping = decode_indirect_ping(body_of(message), scratch);
        const int accused = std::to_integer<int>(ping->target[3]) - 10;
        ++relayed[accused];
        if (const auto after = relay(to, accused)) due.emplace(node.now() + *after, ping->sequence);
      } else if (type == MessageType::alive) {
        const auto alive = decode_alive(body_of(message), scratch);
        if (alive->node == "me") own_alive = std::max(own_alive, to_number(alive->incarnation));
      } else if (type == MessageType::dead) {
        const auto message_body = decode_dead(body_of(message), scratch);
        if (message_body->node == "me" && message_body->from == "me")
          left_with = to_number(message_body->incarnation);
        if (message_body->node != "p" + std::to_string(to)) ++deaths_sent;
      } else if (type == MessageType::suspect) {
        suspected_with = to_number(decode_suspect(body_of(message), scratch)->incarnation);
      }
    }
  }
  // Makes exactly these peers unresponsive.
  void silent(std::set<int> unresponsive) {
    direct = [unresponsive](int peer) {
      return unresponsive.contains(peer) ? std::nullopt : std::optional(0ms);
    };
    relay = [unresponsive](int voter, int accused) {
      return unresponsive.contains(voter) || unresponsive.contains(accused) ? std::nullopt
                                                                            : std::optional(0ms);
    };
  }

  LoneNode& node;
  Delay direct = [](int) { return std::optional(0ms); };
  Relay relay = [](int, int) { return std::optional(0ms); };
  std::multimap<Instant, SequenceNumber> due;
  std::map<std::string, Instant> failed;
  std::map<int, int> packets, heartbeats, relayed;
  std::uint32_t own_alive = 0, left_with = 0, suspected_with = 0, deaths_sent = 0;
};

// The usual case: another observer declares the death while the local quorum probe is running.
TEST(Detection, HeartbeatsResumeAfterDeathDeclaredByAnotherObserver) {
  LoneNode node(quiet_options());
  World world(node, 20, "1s");
  world.run(3s);
  world.silent({0});
  world.run(450ms);
  node.receive_message(dead("p0", 1, "p1"));
  world.run(2s);
  ASSERT_TRUE(world.failed.contains("p0"));
  world.silent({});
  node.receive_message(World::peer(0).alive(2, meta_of("1s")));
  world.run(60s);
  world.failed.clear();
  world.heartbeats.clear();
  world.run(10s);
  EXPECT_GT(world.heartbeats[0], 0) << "p1: " << world.heartbeats[1];
  world.silent({0});
  world.run(1s);
  EXPECT_TRUE(world.failed.contains("p0"));
}

// The voters are distant, the target is close, and only the direct path to the target is broken.
TEST(Detection, MemberReachedByDistantVotersDoesNotFail) {
  for (const Duration trip : {100ms, 150ms, 170ms, 200ms, 240ms}) {
    LoneNode node(quiet_options());
    World world(node, 20, "", "1s");
    world.direct = [trip](int peer) { return std::optional<Duration>(peer == 0 ? 1ms : trip); };
    world.relay = [trip](int, int) { return std::optional<Duration>(2 * trip); };
    world.run(5s);
    EXPECT_TRUE(world.failed.empty());
    world.direct = [trip](int peer) {
      return peer == 0 ? std::nullopt : std::optional<Duration>(trip);
    };
    world.run(3s);
    EXPECT_TRUE(world.failed.empty()) << trip.count() / 1'000'000 << " ms";
  }
}

// The only peer acks about half of the pings.
TEST(Detection, OnlyPeerWithFiftyPercentLossDoesNotFail) {
  LoneNode node(quiet_options());
  World world(node, 1, "1s");
  world.run(3s);
  std::uint32_t state = 1;
  world.direct = [&](int) {
    state = state * 1664525 + 1013904223;
    return (state >> 24) % 2 == 0 ? std::optional(1ms) : std::nullopt;
  };
  world.run(60s);
  // SWIM may still declare the peer dead, because this test sends no refutations.
  EXPECT_EQ(node.stats().counters.heartbeat_failures, 0u);
}

// Four members are dead for five minutes, return, and die again.
TEST(Detection, HeartbeatsResumePromptlyAfterLongOutage) {
  LoneNode node(quiet_options());
  World world(node, 20, "1s");
  world.run(3s);
  world.silent({0, 1, 2, 3});
  world.run(300s);
  ASSERT_EQ(world.failed.size(), 4u);
  world.silent({});
  for (int i = 0; i < 4; ++i) node.receive_message(World::peer(i).alive(2, meta_of("1s")));
  world.run(1500ms);
  world.failed.clear();
  world.silent({0, 1, 2, 3});
  world.run(1s);
  EXPECT_EQ(world.failed.size(), 4u);
}

TEST(Detection, ShorterDetectionTimeAppliesImmediately) {
  LoneNode node(quiet_options());
  World world(node, 20, "1m");
  world.run(30s);
  for (int i = 0; i < 20; ++i) node.receive_message(World::peer(i).alive(2, meta_of("1s")));
  world.run(2s);
  world.silent({0, 1, 2, 3});
  world.run(1s);
  EXPECT_EQ(world.failed.size(), 4u);
}

// An untrusted sender in an unencrypted cluster announces a victim's address and forges its acks.
TEST(Detection, ForgedMemberCausesBoundedTrafficToVictim) {
  LoneNode node(quiet_options());
  World world(node, 20, "");
  world.run(3s);
  world.silent({89});
  const Peer victim{.name = "forged", .host = 99};
  const ByteVector meta = meta_of("20ms");
  node.receive_message(victim.alive(1, meta));
  world.run(1500ms);
  int sent = 1;
  for (std::uint32_t index = 0; index < 32; ++index, ++sent) {
    node.receive_message(Ack{.sequence = SequenceNumber{1u << 22 | index << 2}, .payload = {}});
  }
  world.packets.clear();
  world.relayed.clear();
  for (std::uint32_t round = 0; round < 60; ++round, ++sent) {
    node.receive_message(victim.alive(2 + round, meta));
    world.run(1s);
  }
  const int at_victim = world.packets[89] + world.relayed[89];
  EXPECT_LE(at_victim, 10 * sent) << sent << " forged packets; sent to the victim directly: "
                                  << world.packets[89] << ", through voters: " << world.relayed[89];
}

// The member is declared dead twice, then leaves while the reachability check is running.
TEST(Detection, NoRefutationAfterLeaveDuringFlapDamping) {
  EngineOptions options = quiet_options();
  const ByteVector meta = meta_of("5s");
  options.meta = as_text(meta);
  LoneNode node(options);
  World world(node, 20, "");
  world.run(3s);
  node.receive_message(dead("me", 1, "p0"));
  world.run(100ms);
  ASSERT_EQ(world.own_alive, 2u);
  node.receive_message(dead("me", 2, "p0"));
  node.command({.request_id = 9, .what = commands::Leave{}});
  world.run(3s);
  EXPECT_GT(world.left_with, 0u);
  EXPECT_LE(world.own_alive, world.left_with) << "refuted after leaving";
}

// The member is declared dead twice, then abandoned while the reachability check is running.
TEST(Detection, NoRefutationAfterAbandonDuringFlapDamping) {
  EngineOptions options = quiet_options();
  const ByteVector meta = meta_of("5s");
  options.meta = as_text(meta);
  LoneNode node(options);
  World world(node, 20, "");
  world.run(3s);
  node.receive_message(dead("me", 1, "p0"));
  world.run(100ms);
  node.receive_message(dead("me", 2, "p0"));
  world.run(20ms);
  const auto refuted_with = world.own_alive;
  node.command({.request_id = 9, .what = commands::Abandon{.name = "me"}});
  node.receive_message(dead("me", refuted_with, "p0"));
  world.run(1s);
  EXPECT_EQ(world.own_alive, refuted_with);
}

// Four members share an address, but only p0 has a short detection time.
TEST(Detection, ShortDetectionTimeDoesNotApplyToOthersAtSameAddress) {
  LoneNode node(quiet_options());
  World world(node, 20, "", "50ms");
  node.receive_message(Peer{.name = "neighbour", .host = 10}.alive(1));
  const ByteVector slow = meta_of("1m");
  node.receive_message(Peer{.name = "patient", .host = 10}.alive(1, slow));
  const ByteVector dry_run = meta_of("1s,dry-run");
  node.receive_message(Peer{.name = "trial", .host = 10}.alive(1, dry_run));
  world.run(5s);
  world.silent({0});
  const Instant began = node.now();
  world.run(120ms);
  EXPECT_TRUE(world.failed.contains("p0"));
  for (const std::string name : {"neighbour", "patient", "trial"}) {
    if (!world.failed.contains(name)) continue;
    ADD_FAILURE() << name << " after " << (world.failed[name] - began).count() / 1'000'000 << " ms";
  }
}

// Four adjacent starling peers on the hash ring die together, so some lose their observers.
TEST(Detection, NextObserverTakesOverWhenObserversAlsoFail) {
  LoneNode node(quiet_options());
  World world(node, 0, "");
  const VersionNumbers versions =
      write_versions({.abilities = std::uint8_t{ability_extensions | ability_heartbeats}});
  const ByteVector meta = meta_of("1s");
  std::map<std::uint64_t, int> order;  // by ring distance from this node
  for (int i = 0; i < 40; ++i) {
    const Peer peer = World::peer(i);
    Alive alive = peer.alive(1, meta);
    alive.versions = versions;
    node.receive_message(alive);
    order[to_number(hash_name(alive.node)) - to_number(hash_name("me"))] = i;
  }
  world.run(5s);
  std::set<int> gone;
  std::vector<std::string> names;
  for (const auto& [distance, i] : order) {
    if (gone.size() == 4) break;
    gone.insert(i);
    names.push_back("p" + std::to_string(i));
  }
  world.silent(gone);
  const Instant began = node.now();
  world.run(15s);
  for (const std::string& name : names) {
    const auto at = world.failed.find(name);
    const long ms = at == world.failed.end() ? -1 : (at->second - began).count() / 1'000'000;
    EXPECT_TRUE(ms > 0 && ms < 3000) << name << " after " << ms << " ms";
  }
}

TEST(Detection, RecoveryIsUrgentRegardlessOfDowntime) {
  for (const Duration away : {10s, 60s}) {
    LoneNode node(quiet_options());
    World world(node, 20, "1s");
    world.run(3s);
    world.silent({0});
    world.run(away);
    ASSERT_TRUE(world.failed.contains("p0"));
    const auto before = node.stats().counters.urgent_packets;
    node.receive_message(World::peer(0).alive(2, meta_of("1s")));
    world.run(5ms);
    EXPECT_GT(node.stats().counters.urgent_packets, before) << away.count() / 1'000'000'000 << " s";
  }
}

// After a long isolation, a node has marked all peers dead and has no gossip targets. Its
// refutation can only travel with the ack to the ping that accompanied the dead message. This must
// work on every shard.
TEST(Detection, AckCarriesRefutationToAccuser) {
  const Endpoint accuser = World::peer(5).endpoint();
  for (const std::uint32_t shards : {1U, 4U}) {
    for (std::size_t shard = 0; shard < shards; ++shard) {
      ShardedNode node(quiet_options(), shards);
      node.advance(10s);
      node.take_packets();
      std::array<std::byte, 256> dead_buffer, ping_buffer, buffer;
      Writer accusation(dead_buffer), ping(ping_buffer);
      encode(dead("me", 1, "p5"), accusation);
      encode(Ping{.sequence = SequenceNumber{7}, .node = "me", .source = {}}, ping);
      CompoundBuilder builder(buffer);
      builder.add(accusation.written());
      builder.add(ping.written());
      node.receive(shard, builder.finish(), accuser);
      std::uint32_t refuted_with = 0;
      for (const SentPacket& packet : node.take_packets()) {
        for (const ByteVector& message : packet.messages) {
          if (packet.to != accuser || message.front() != std::byte{4}) continue;
          Scratch scratch;
          const auto alive = decode_alive(body_of(message), scratch);
          refuted_with = std::max(refuted_with, to_number(alive->incarnation));
        }
      }
      EXPECT_EQ(refuted_with, 2U) << shard << " of " << shards;
    }
  }
}

// The ping to a failed member must not be brief, because the ack must carry the refutation.
TEST(Detection, FailedMemberReceivesNoBriefPings) {
  LoneNode node(quiet_options());
  World world(node, 20, "1s");
  world.run(3s);
  world.silent({0});
  world.run(2s);
  ASSERT_TRUE(world.failed.contains("p0"));
  world.heartbeats.clear();
  world.run(3s);
  EXPECT_EQ(world.heartbeats[0], 0) << "no brief pings";
}

TEST(Detection, GatewayCountsAsOneVoter) {
  EngineOptions options = quiet_options();
  options.capacity.members_max = 4'000;
  LoneNode node(options);
  World world(node, 8, "1s");
  for (int i = 0; i < 3'000; ++i) {
    node.receive_message(Peer{.name = "guest" + std::to_string(i), .host = 17}.alive(1));
  }
  world.run(10s);
  world.silent({0, 1, 2, 3, 4, 5, 6});  // isolates this node together with the gateway
  world.run(3s);
  EXPECT_GT(node.stats().counters.quorum_probes, 0u);
  EXPECT_TRUE(world.failed.empty());
}

TEST(Detection, LostRefutationTriggersSuspectWithHigherIncarnation) {
  LoneNode node(quiet_options());
  World world(node, 20, "1s");
  world.run(3s);
  world.silent({0});
  world.run(2s);
  world.silent({});
  world.run(1500ms);
  EXPECT_GE(world.suspected_with, 2u) << "the member has already refuted incarnation 1";
}

TEST(Detection, IsolatedNodeDoesNotBroadcastDeaths) {
  LoneNode node(quiet_options());
  World world(node, 6, "1s");
  world.run(3s);
  world.silent({0, 1, 2, 3, 4});
  for (int i = 0; i < 200 && world.failed.size() < 5; ++i) world.run(1s);
  ASSERT_EQ(world.failed.size(), 5u);
  node.receive_message(suspect(world.failed.begin()->first, 1, "p5"));
  world.run(1s);
  EXPECT_EQ(world.deaths_sent, 0u);
}

TEST(Detection, BrokenPathIsStillPingedAfter256QuorumProbes) {
  LoneNode node(quiet_options());
  World world(node, 5, "", "32ms");
  world.run(3s);
  world.direct = [](int peer) { return peer == 0 ? std::nullopt : std::optional(0ms); };
  world.run(45s);
  ASSERT_GT(node.stats().counters.quorum_probes, 256u);
  world.heartbeats.clear();
  world.run(1s);
  EXPECT_GT(world.heartbeats[0], 0);
}

TEST(Detection, ShortOutageBehindBrokenPathIsNotAFailure) {
  LoneNode node(quiet_options());
  World world(node, 20, "", "1s");
  world.run(3s);
  world.direct = [](int peer) { return peer == 0 ? std::nullopt : std::optional(0ms); };
  world.run(1500ms);
  std::optional<Instant> gap;  // starts with the next quorum probe
  world.relay = [&](int, int) {
    if (!gap) gap = node.now();
    return node.now() - *gap < 450ms ? std::nullopt : std::optional(0ms);
  };
  world.run(4s);
  EXPECT_TRUE(gap && world.failed.empty());
}

TEST(Detection, QuorumProbeDoesNotFailNewerIncarnation) {
  LoneNode node(quiet_options());
  World world(node, 20, "1s");
  world.run(3s);
  world.silent({0});
  world.run(480ms);
  node.receive_message(World::peer(0).alive(2, meta_of("1s")));
  world.run(480ms);
  EXPECT_TRUE(world.failed.empty());
}

TEST(Detection, MemberThatNeverAckedGetsHalfItsDetectionTime) {
  LoneNode node(quiet_options());
  World world(node, 20, "", "10s");
  world.silent({0});
  while (world.heartbeats[0] == 0) world.run(1ms);
  world.run(4900ms);
  EXPECT_EQ(node.stats().counters.heartbeat_failures, 0u);
}

TEST(Detection, RecoveredStarlingPeerTriggersPushPull) {
  LoneNode node(quiet_options());
  World world(node, 20, "1s");
  world.run(3s);
  world.silent({0});
  world.run(2s);
  world.silent({});
  const VersionNumbers versions = write_versions({.abilities = ability_extensions});
  const ByteVector meta = meta_of("1s");
  const Peer host = World::peer(0);
  Alive back = host.alive(2, meta);
  back.versions = versions;
  node.receive_message(back);
  world.run(2ms);
  EXPECT_EQ(node.stats().counters.streams_dialled, 1u);
}

}  // namespace
}  // namespace starling::test
