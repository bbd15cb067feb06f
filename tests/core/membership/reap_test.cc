// Tests reaping (protocol/serf section 8).
#include <gtest/gtest.h>

#include "core/state/shard_state.h"
#include "tests/support/hand_node.h"
#include "tests/support/lone_node.h"
#include "tests/support/node_helpers.h"
#include "tests/support/peer_messages.h"
#include "tests/support/sharded_node.h"
#include "wire/push_pull.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

TEST(SerfReap, ForgetsFailedMembersAfterTheReconnectTimeout) {
  EngineOptions options = LoneNode::options_named("me");
  options.swim.probe_interval = Duration::zero();
  options.swim.push_pull_interval = Duration::zero();
  options.serf.reconnect_timeout = 60s;
  options.serf.reconnect_interval = Duration::zero();
  LoneNode node(options);
  node.receive_message(Peer{.name = "a"}.alive(1));
  node.receive_message(dead("a", 1, "b"));
  node.take_events();
  node.advance(60s);
  EXPECT_EQ(node.stats().members_failed, 1u);
  node.advance(16s);
  EXPECT_EQ(node.stats().members_failed, 0u);
  EXPECT_EQ(member_changes(node, "a"), (std::vector<std::string>{"member-reap"}));
}

Peer peer_number(const std::string& name, std::uint32_t number) {
  return {.name = name,
          .address = IpAddress::v4(10, 0, static_cast<std::uint8_t>(number >> 8),
                                   static_cast<std::uint8_t>(number))};
}

// memberlist reaps at the end of a probe round, which takes 100 seconds here. Starling does the
// same unless the table is nearly full.
TEST(SwimReap, NearlyFullTableReapsBeforeProbeRoundEnds) {
  for (const bool crowded : {false, true}) {
    EngineOptions options = LoneNode::options_named("me");
    options.capacity.members_max = crowded ? 104 : 1000;
    options.swim.push_pull_interval = Duration::zero();
    options.swim.gossip_to_the_dead_time = 5s;
    LoneNode node(options);
    for (std::uint32_t i = 0; i < 100; ++i) {
      const std::string name = "n" + std::to_string(i);
      node.receive_message(peer_number(name, i).alive(1));
      if (i >= 50) node.receive_message(dead(name, 1, "n1"));
    }
    EXPECT_EQ(node.stats().nodes, 101u);
    node.advance(4s);
    EXPECT_EQ(node.stats().nodes, 101u);
    node.advance(3s);
    EXPECT_EQ(node.stats().nodes, crowded ? 51u : 101u);
  }
}

// A sweep of more than a few thousand nodes takes several probe ticks and must keep every live
// node.
TEST(SwimReap, LongListIsSweptInBatches) {
  EngineOptions options = LoneNode::options_named("me");
  options.capacity.members_max = 10'300;
  options.capacity.event_ring_bytes = 64 << 20;
  options.swim.push_pull_interval = Duration::zero();
  options.swim.gossip_to_the_dead_time = 1s;
  LoneNode node(options);
  for (std::uint32_t i = 0; i < 10'000; ++i) {
    const std::string name = "n" + std::to_string(i);
    node.receive_message(peer_number(name, i).alive(1));
    if (i % 2 == 0) node.receive_message(dead(name, 1, "n1"));
  }
  node.take_events();
  node.advance(1900ms);
  const std::uint32_t after_one = node.stats().nodes;
  EXPECT_LE(after_one, 10'001u);
  node.advance(1s);
  const std::uint32_t after_two = node.stats().nodes;
  EXPECT_GT(after_two, 5001u) << "one tick sweeps only one batch";
  EXPECT_LT(after_two, 10'001u);
  node.take_events();
  node.advance(6s);  // a second sweep reaps the nodes that had died too recently
  EXPECT_EQ(node.stats().nodes, 5001u);
}

// The application drains events slowly during reaping. The reap events are deferred, and their rows
// stay allocated until then.
TEST(SerfReap, RowsAreFreedDespiteSlowApplication) {
  constexpr std::uint32_t members = 400;
  EngineOptions options = LoneNode::options_named("me");
  options.capacity.members_max = members + 1;
  options.capacity.event_ring_bytes = 32u << 10;
  options.swim.push_pull_interval = Duration::zero();
  options.swim.gossip_to_the_dead_time = 1s;
  options.serf.reconnect_interval = Duration::zero();
  options.serf.reconnect_timeout = 60s;
  options.traces = 0;
  HandNode node(options);
  for (std::uint32_t i = 0; i < members; ++i) {
    const std::string name = "worker-" + std::to_string(i);
    node.receive(0, datagram_of(peer_number(name, i).alive(1)));
    node.receive(0, datagram_of(dead(name, 1, "x")));
    node.drain();
  }
  const auto pass = [&](Duration duration, int polls_between_drains) {
    int polls = 0;
    for (Duration passed{}; passed < duration; passed += 100ms) {
      node.pass(100ms);
      node.poll();
      if (++polls % polls_between_drains == 0) node.drain();
    }
  };
  pass(30s, 1);
  pass(80s, 100);
  pass(30s, 1);
  EXPECT_EQ(node.stats().members, 1u);
  for (std::uint32_t i = 0; i < members; ++i) {
    node.receive(0, datagram_of(peer_number("new-" + std::to_string(i), i).alive(1)));
    node.drain();
  }
  EXPECT_EQ(node.stats().counters.members_refused, 0u);
  EXPECT_EQ(node.stats().members, members + 1);
}

// A sharded node whose peers ack its pings. Only the end of a probe round reaps nodes here.
struct Cluster {
  explicit Cluster(std::uint32_t shards) : node(options(), shards) {}
  static EngineOptions options() {
    EngineOptions options = LoneNode::options_named("me");
    options.swim.push_pull_interval = Duration::zero();
    options.serf.reconnect_interval = Duration::zero();
    return options;
  }
  void run(Duration duration) {
    for (Duration passed{}; passed < duration; passed += 100ms) {
      node.advance(100ms);
      for (const ByteVector& message : node.take_messages(MessageType::ping)) {
        Scratch scratch;
        const auto ping = decode_ping(body_of(message), scratch);
        if (ping) node.receive_message(0, Ack{.sequence = ping->sequence, .payload = {}});
      }
    }
  }
  ShardedNode node;
};
class ShardedReap : public testing::TestWithParam<std::uint32_t> {};

// Four members die one after another and return at new addresses. At times, some shards own no live
// member.
TEST_P(ShardedReap, ReapedMemberRejoinsAtNewAddress) {
  Cluster cluster(GetParam());
  ShardedNode& node = cluster.node;
  for (std::uint8_t i = 0; i < 4; ++i) {
    node.receive_message(0, peer_number("peer" + std::to_string(i), i).alive(1));
  }
  for (std::uint8_t i = 0; i < 4; ++i) {
    const std::string name = "peer" + std::to_string(i);
    node.receive_message(0, dead(name, 1, "accuser"));
    cluster.run(60s);
    node.receive_message(0, peer_number(name, 100u + i).alive(2));
  }
  EXPECT_EQ(node.stats().members_alive, 5u);
  EXPECT_EQ(node.stats().counters.conflicts, 0u);
}

TEST_P(ShardedReap, VersionsOfReapedMemberDoNotBlockPushPull) {
  Cluster cluster(GetParam());
  ShardedNode& node = cluster.node;
  node.receive_message(0, peer_number("old", 1).alive(1));
  const auto odd = encode_versions({.protocol_min = 1, .protocol_max = 9, .protocol_current = 9});
  const Peer odd_peer{.name = "odd"};
  Alive alive = odd_peer.alive(1);
  alive.versions = odd;
  node.receive_message(0, alive);
  node.receive_message(0, dead("odd", 1, "old"));
  cluster.run(60s);
  const StreamId id{stream_accepted_bit | 1};
  std::array<std::byte, 4096> buffer;
  Writer request(buffer);
  encode(PushPullHeader{.nodes = 1, .user_state_bytes = 0, .join = true}, request,
         SignedStyle::unsigned_form);
  const Peer fresh{.name = "fresh", .host = 3};
  encode(NodeState{.name = fresh.name,
                   .address = fresh.address.bytes(),
                   .port = 7946,
                   .meta = {},
                   .incarnation = Incarnation{1},
                   .state = 0,
                   .versions = sane_versions},
         request);
  node.stream_event({.kind = StreamEvent::Kind::accepted, .stream = id, .peer = {}, .bytes = {}});
  node.stream_event(
      {.kind = StreamEvent::Kind::readable, .stream = id, .peer = {}, .bytes = request.written()});
  EXPECT_EQ(node.stats().counters.push_pulls_refused, 0u);
  EXPECT_EQ(node.stats().nodes, 3u);
}
INSTANTIATE_TEST_SUITE_P(Shards, ShardedReap, testing::Values(1u, 2u, 8u));

}  // namespace
}  // namespace starling::test
