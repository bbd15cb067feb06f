// Tests outbound liveness connections (core/rounds/liveness_dial.h).
#include "core/rounds/liveness_dial.h"

#include <gtest/gtest.h>

#include <cerrno>
#include <functional>
#include <map>
#include <set>

#include "tests/support/node_helpers.h"
#include "tests/support/sharded_node.h"
#include "wire/tags.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

// Simulates the members that a node observes, and their TCP stacks.
template <class Tested>
class ObservedMembers {
 public:
  struct Member {
    std::string name;
    std::uint8_t host = 2;
    std::string_view detect = "1s";
    bool starling = true;
  };

  ObservedMembers(Tested& node, std::vector<Member> members)
      : node_(node), members_(std::move(members)) {
    for (const Member& member : members_) announce(member, 1);
  }
  void announce(const Member& member, std::uint32_t incarnation) {
    std::array<std::byte, 64> buffer;
    Writer meta(buffer);
    const std::array<Tag, 1> tags{Tag{"detect", member.detect}};
    encode_meta(tags, meta);
    const Peer peer{.name = member.name, .host = member.host};
    Alive alive = peer.alive(incarnation, meta.written());
    const VersionNumbers versions = write_versions(
        {.abilities = static_cast<std::uint8_t>(member.starling ? ability_extensions : 0)});
    alive.versions = versions;
    deliver(alive);
  }

  // Advances time. Hosts ack pings immediately unless `silent`, and accept streams unless
  // `refusing`.
  void run(Duration duration) {
    for (const Instant end = node_.now() + duration; node_.now() < end;) {
      node_.advance(duration > 30s ? Duration(20ms) : Duration(500us));
      answer();
    }
  }
  void answer() {
    for (const SentPacket& packet : node_.take_packets()) {
      const auto host = std::to_integer<std::uint8_t>(packet.to.address.bytes()[3]);
      for (const ByteVector& message : packet.messages) {
        if (message.front() != std::byte{0}) continue;
        Scratch scratch;
        ++pings[host];
        if (silent.contains(host)) continue;
        deliver(Ack{.sequence = decode_ping(body_of(message), scratch)->sequence, .payload = {}});
      }
    }
    for (const StreamOp& op : node_.take_stream_ops()) take(op);
    for (const CapturedEvent& kept : node_.take_events()) {
      if (kept.is(MemberEventKind::failed)) failed[kept.name()] = node_.now();
      if (kept.is(TraceKind::process_ended)) ended.insert(kept.name());
    }
  }

  // Simulates a killed process: its streams close, pings are ignored and connections are refused.
  void kill(std::uint8_t host) {
    silent.insert(host);
    refusing.insert(host);
    end_streams(host);
  }
  void end_streams(std::uint8_t host) {
    const std::map<StreamId, std::uint8_t> before = held;
    for (const auto& [stream, at] : before) {
      if (at != host) continue;
      held.erase(stream);
      event(StreamEvent::Kind::closed, stream);
    }
  }

  // Hosts that ignore pings, that refuse connections, and that accept and then close them.
  std::set<std::uint8_t> silent, refusing, closing;
  std::map<StreamId, std::uint8_t> held;
  std::map<std::uint8_t, std::vector<Instant>> dials;
  std::map<std::uint8_t, int> pings;
  std::map<std::string, Instant> failed;
  std::set<std::string> ended;
  std::vector<ByteVector> hellos;

 private:
  template <class Message>
  void deliver(const Message& message) {
    if constexpr (std::is_same_v<Tested, ShardedNode>) {
      node_.receive_message(0, message);
    } else {
      node_.receive_message(message);
    }
  }
  void event(StreamEvent::Kind kind, StreamId stream, int error_number = 0) {
    node_.stream_event(
        {.kind = kind, .stream = stream, .peer = {}, .bytes = {}, .error_number = error_number});
  }
  void take(const StreamOp& op) {
    if (op.kind == StreamOp::Kind::close) held.erase(op.stream);
    if (op.kind == StreamOp::Kind::write) {
      hellos.push_back(to_vector(op.bytes));
      event(StreamEvent::Kind::written, op.stream);
    }
    if (op.kind != StreamOp::Kind::connect) return;
    const auto host = std::to_integer<std::uint8_t>(op.to.address.bytes()[3]);
    dials[host].push_back(node_.now());
    if (refusing.contains(host)) {
      return event(StreamEvent::Kind::failed, op.stream, ECONNREFUSED);
    }
    held[op.stream] = host;
    event(StreamEvent::Kind::connected, op.stream);
    if (closing.contains(host)) end_streams(host);
  }

  Tested& node_;
  std::vector<Member> members_;
};
using ObservedCluster = ObservedMembers<LoneNode>;

EngineOptions observer_options() {
  EngineOptions options = LoneNode::options_named("me");
  options.swim.push_pull_interval = Duration::zero();
  options.swim.stream_pings = false;
  options.serf.reconnect_interval = Duration::zero();
  return options;
}

TEST(LivenessConnections, OpenedOnlyToStarlingPeersWithDetectionTime) {
  LoneNode node(observer_options());
  ObservedCluster cluster(node, {{.name = "a", .host = 2},
                                 {.name = "b", .host = 3, .detect = "1s,dry-run"},
                                 {.name = "c", .host = 4, .detect = ""},
                                 {.name = "d", .host = 5, .starling = false}});
  cluster.run(4s);
  ASSERT_EQ(cluster.held.size(), 1u);
  EXPECT_EQ(cluster.held.begin()->second, 2);
  ASSERT_EQ(cluster.hellos.size(), 1u);
  const auto hello = decode_liveness_hello(Bytes(cluster.hellos[0]).subspan(1));
  EXPECT_EQ(hello, (LivenessHello{.target = to_number(hash_name("a")),
                                  .from = to_number(hash_name("me"))}));
  cluster.run(20s);
  EXPECT_EQ(cluster.dials[2].size(), 1u) << "the connection stays open";
}

// A successor list of this size is rebuilt only every four seconds.
TEST(LivenessConnections, OpenedPromptlyToNewMemberDespiteLongSuccessorList) {
  constexpr std::uint32_t crowd = 50'000;
  EngineOptions options = observer_options();
  options.capacity.members_max = options.capacity.heartbeat_targets_max = crowd + 64;
  LoneNode node(options);
  ObservedCluster cluster(node, {});
  for (std::uint32_t i = 0; i < crowd; ++i) {
    cluster.announce({.name = "guest-" + std::to_string(i), .host = 2, .detect = ""}, 1);
    if (i % 64 == 0) cluster.answer();
  }
  cluster.announce({.name = "old", .host = 3, .detect = ""}, 1);
  cluster.run(3s);
  // One of these members joins just after a rebuild.
  for (std::uint8_t host = 3; host < 8; ++host) {
    const std::string name = host == 3 ? "old" : "new-" + std::to_string(host);
    cluster.announce({.name = name, .host = host}, 2);
    cluster.run(2500ms);
    cluster.kill(host);
    cluster.run(500ms);
    EXPECT_TRUE(cluster.ended.contains(name)) << name;
  }
  EXPECT_EQ(cluster.failed.size(), 5u);
  // A member that leaves and rejoins is also observed promptly.
  cluster.announce({.name = "restless", .host = 9}, 1);
  cluster.run(5s);
  for (std::uint32_t incarnation = 1; incarnation < 5; ++incarnation) {
    node.receive_message(
        Dead{.incarnation = Incarnation{incarnation}, .node = "restless", .from = "restless"});
    cluster.run(1s);
    cluster.announce({.name = "restless", .host = 9}, incarnation + 1);
    const int pings = cluster.pings[9];
    cluster.run(2s);
    EXPECT_GE(cluster.pings[9], pings + 3) << incarnation;
  }
}

TEST(LivenessConnections, ProcessExitIsDetectedWithinMilliseconds) {
  LoneNode node(observer_options());
  ObservedCluster cluster(node, {{.name = "a", .host = 2}, {.name = "b", .host = 3}});
  cluster.run(4s);
  const Instant death = node.now();
  cluster.kill(2);
  cluster.run(20ms);
  ASSERT_TRUE(cluster.failed.contains("a"));
  EXPECT_LE(cluster.failed["a"] - death, 10ms);
  EXPECT_GE(cluster.failed["a"] - death, 3ms) << "the member gets time to ack";
  EXPECT_TRUE(cluster.ended.contains("a"));
  EXPECT_EQ(node.stats().counters.quorum_probes, 0u);
  cluster.run(5s);
  EXPECT_FALSE(cluster.failed.contains("b"));
  // The member restarts and gets a new connection.
  cluster.silent.clear();
  cluster.refusing.clear();
  cluster.announce({.name = "a", .host = 2}, 2);
  cluster.run(3s);
  EXPECT_EQ(cluster.held.size(), 3u) << "two liveness connections and one push/pull";
}

TEST(LivenessConnections, RefusingMemberThatAcksIsRedialedAfterTenMinutes) {
  LoneNode node(observer_options());
  ObservedCluster cluster(node, {{.name = "a", .host = 2}});
  cluster.run(4s);
  cluster.refusing.insert(2);
  cluster.end_streams(2);
  cluster.run(5s);
  EXPECT_TRUE(cluster.failed.empty());
  const std::size_t dials = cluster.dials[2].size();
  EXPECT_LE(dials, 3u);
  cluster.run(9min);
  EXPECT_EQ(cluster.dials[2].size(), dials);
  cluster.refusing.clear();
  cluster.run(70s);
  EXPECT_EQ(cluster.held.size(), 1u);
}

TEST(LivenessConnections, RefusalIsIgnoredIfNeverAccepted) {
  LoneNode node(observer_options());
  ObservedCluster cluster(node, {{.name = "a", .host = 2}});
  cluster.refusing.insert(2);
  cluster.run(1500ms);
  while (cluster.dials[2].empty()) cluster.run(1ms);
  cluster.silent.insert(2);
  cluster.run(100ms);
  EXPECT_TRUE(cluster.failed.empty());
  cluster.run(2s);
  EXPECT_TRUE(cluster.failed.contains("a")) << "missed heartbeats detect the failure";
  EXPECT_TRUE(cluster.ended.empty());
}

TEST(LivenessConnections, ReconnectsAfterQuickRestart) {
  LoneNode node(observer_options());
  ObservedCluster cluster(node, {{.name = "a", .host = 2}});
  cluster.run(4s);
  cluster.end_streams(2);
  cluster.run(10s);
  EXPECT_TRUE(cluster.failed.empty());
  EXPECT_EQ(cluster.held.size(), 1u);
  // A slightly slower restart: the connection is refused, but pings are acked.
  cluster.refusing.insert(2);
  cluster.end_streams(2);
  cluster.run(2ms);
  cluster.refusing.clear();
  cluster.run(2s);
  EXPECT_TRUE(cluster.failed.empty());
  EXPECT_EQ(cluster.held.size(), 1u);
}

TEST(LivenessConnections, ImmediateClosesCauseLimitedRetries) {
  LoneNode node(observer_options());
  ObservedCluster cluster(node, {{.name = "a", .host = 2}});
  cluster.closing.insert(2);
  cluster.run(4s);
  cluster.run(9min);
  const std::vector<Instant>& dials = cluster.dials[2];
  ASSERT_EQ(dials.size(), 5u);
  EXPECT_LE(dials[4] - dials[0], 30ms);
  EXPECT_GE(dials[4] - dials[0], 21ms);
  EXPECT_TRUE(cluster.failed.empty());
}

TEST(LivenessConnections, ProcessExitFailsAllMembersAtAddress) {
  LoneNode node(observer_options());
  ObservedCluster cluster(node, {{.name = "a", .host = 2},
                                 {.name = "b", .host = 2},
                                 {.name = "c", .host = 2, .detect = ""},
                                 {.name = "d", .host = 3}});
  cluster.run(4s);
  EXPECT_EQ(cluster.held.size(), 2u) << "one connection per address";
  cluster.kill(2);
  cluster.run(20ms);
  EXPECT_EQ(cluster.ended.size(), 1u);
  for (const std::string name : {"a", "b", "c"}) EXPECT_TRUE(cluster.failed.contains(name)) << name;
  EXPECT_FALSE(cluster.failed.contains("d"));
  EXPECT_EQ(node.stats().counters.quorum_probes, 0u);
}

TEST(LivenessConnections, ExitAfterLeaveIsNotAFailure) {
  LoneNode node(observer_options());
  ObservedCluster cluster(node, {{.name = "a", .host = 2}});
  cluster.run(4s);
  node.receive_message(dead("a", 1, "a"));
  cluster.kill(2);
  cluster.run(2s);
  EXPECT_TRUE(cluster.ended.empty());
  EXPECT_TRUE(cluster.held.empty());
  EXPECT_EQ(cluster.dials[2].size(), 2u) << "no further connection attempts";
}

TEST(LivenessConnections, StalledObserverRestartsPings) {
  LoneNode node(observer_options());
  ObservedCluster cluster(node, {{.name = "a", .host = 2}});
  cluster.run(4s);
  cluster.refusing.insert(2);
  cluster.silent.insert(2);
  cluster.end_streams(2);
  cluster.run(1ms);  // the connection is refused and the first ping is sent
  node.receive_burst(datagram_of(suspect("unknown", 1, "x")), 1, 3s);
  cluster.silent.clear();
  cluster.run(1s);
  EXPECT_TRUE(cluster.failed.empty());
}

TEST(LivenessConnections, ProcessExitIsDetectedWithSeveralShards) {
  ShardedNode node(observer_options(), 2);
  std::vector<ObservedMembers<ShardedNode>::Member> members;
  for (std::uint8_t i = 0; i < 8; ++i) {
    members.push_back({.name = "m" + std::to_string(i), .host = static_cast<std::uint8_t>(i + 2)});
  }
  ObservedMembers<ShardedNode> cluster(node, members);
  cluster.run(5s);
  const std::map<StreamId, std::uint8_t> held = cluster.held;
  ASSERT_GE(held.size(), 2u);
  for (const auto& [stream, host] : held) {
    const Instant death = node.now();
    cluster.kill(host);
    cluster.run(20ms);
    const std::string name = "m" + std::to_string(host - 2);
    ASSERT_TRUE(cluster.failed.contains(name)) << name;
    EXPECT_LE(cluster.failed[name] - death, 12ms);
  }
}

}  // namespace
}  // namespace starling::test
