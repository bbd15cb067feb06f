// Tests heartbeats (core/rounds/heartbeat.h).
#include "core/rounds/heartbeat.h"

#include <gtest/gtest.h>

#include <functional>
#include <map>

#include "tests/core/rounds/detector_fixture.h"
#include "tests/support/node_helpers.h"
#include "tests/support/sharded_node.h"
#include "wire/tags.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

ByteVector meta_with(std::string_view detect) {
  std::array<std::byte, 64> buffer;
  Writer out(buffer);
  const Tag tag{detect_tag, detect};
  encode_meta({&tag, 1}, out);
  return to_vector(out.written());
}

// A node among peers p0, p1, ... Peers that satisfy `reachable` ack pings and relay indirect pings.
// Pings to the other peers are buffered, as in the socket of a paused process.
template <class Tested>
class HeartbeatCluster {
 public:
  using Reachable = std::function<bool(std::size_t peer)>;

  HeartbeatCluster(Tested& node, std::size_t peers, std::string_view detect) : node_(node) {
    const ByteVector meta = detect.empty() ? ByteVector{} : meta_with(detect);
    for (std::size_t i = 0; i < peers; ++i) {
      const std::string name = "p" + std::to_string(i);
      deliver(Peer{.name = name, .host = static_cast<std::uint8_t>(10 + i)}.alive(1, meta));
    }
    run(3s, [](std::size_t) { return true; });
  }

  void run(Duration duration, const Reachable& reachable) {
    for (const auto& [peer, sequence] : std::exchange(waiting_, {}))
      ping(peer, sequence, reachable);
    for (const Instant end = node_.now() + duration; node_.now() < end;) {
      node_.advance(1ms);
      for (const SentPacket& packet : node_.take_packets()) answer(packet, reachable);
      for (const CapturedEvent& kept : node_.take_events()) record(kept);
    }
  }
  template <class Message>
  void deliver(const Message& message) {
    if constexpr (std::is_same_v<Tested, ShardedNode>) {
      node_.receive_message(0, message);
    } else {
      node_.receive_message(message);
    }
  }

  std::map<std::string, Instant> failed;      // time of failure, by member
  std::map<std::string, int> deads_sent;      // dead messages sent, by member
  std::map<std::string, int> heartbeats;      // heartbeats sent, by member
  std::vector<std::string> dry_run_failures;  // dry-run failures
  std::size_t voters_asked = 0;

 private:
  void ping(std::size_t peer, SequenceNumber sequence, const Reachable& reachable) {
    if (!reachable(peer)) return waiting_.push_back({peer, sequence});
    deliver(Ack{.sequence = sequence, .payload = {}});
  }
  void record(const CapturedEvent& kept) {
    if (kept.is(MemberEventKind::failed)) failed.emplace(kept.name(), node_.now());
    if (kept.is(TraceKind::dry_run_failure)) dry_run_failures.push_back(kept.name());
  }
  void answer(const SentPacket& packet, const Reachable& reachable) {
    const std::size_t peer = std::to_integer<std::size_t>(packet.to.address.bytes()[3]) - 10;
    Scratch scratch;
    for (const ByteVector& message : packet.messages) {
      const auto type = static_cast<MessageType>(message.front());
      if (type == MessageType::dead) {
        ++deads_sent[std::string(decode_dead(body_of(message), scratch)->node)];
      } else if (type == MessageType::ping) {
        const auto ping = decode_ping(body_of(message), scratch);
        if (ping->digest_summary.size() == 1) ++heartbeats[std::string(ping->node)];
        this->ping(peer, ping->sequence, reachable);
      } else if (type == MessageType::indirect_ping) {
        ++voters_asked;
        const auto ping = decode_indirect_ping(body_of(message), scratch);
        const bool reached =
            reachable(peer) && reachable(std::to_integer<std::size_t>(ping->target[3]) - 10);
        if (reached) deliver(Ack{.sequence = ping->sequence, .payload = {}});
      }
    }
  }

  Tested& node_;
  std::vector<std::pair<std::size_t, SequenceNumber>> waiting_;
};

TEST(Heartbeat, UnresponsiveMemberFailsWithinDetectionTime) {
  for (const auto& [text, time] : {std::pair("1s", 1000ms), {"200ms", 200ms}, {"50ms", 50ms}}) {
    LoneNode node(without_probes());
    HeartbeatCluster cluster(node, 20, text);
    const Instant silent = node.now();
    cluster.run(time, all_but_the_first);
    ASSERT_TRUE(cluster.failed.contains("p0")) << text;
    EXPECT_LE(cluster.failed["p0"] - silent, time * 4 / 5) << text;
    EXPECT_GE(cluster.failed["p0"] - silent, time / 2 - 2ms) << text;
    EXPECT_EQ(cluster.failed.size(), 1U);
    EXPECT_GT(cluster.deads_sent["p0"], 0) << "the death is broadcast";
  }
}

TEST(Heartbeat, NoHeartbeatsWithoutDetectionTime) {
  LoneNode node(without_probes());
  HeartbeatCluster cluster(node, 20, "");
  cluster.run(3s, all_but_the_first);
  EXPECT_TRUE(cluster.heartbeats.empty());
  EXPECT_TRUE(cluster.failed.empty());
}

TEST(Heartbeat, DetectOthersAppliesToUntaggedMembers) {
  EngineOptions options = without_probes();
  options.swim.detect_others = {.within = 1s};
  LoneNode node(options);
  HeartbeatCluster cluster(node, 20, "");
  cluster.run(1s, all_but_the_first);
  EXPECT_TRUE(cluster.failed.contains("p0"));
}

TEST(Heartbeat, PauseBelowHalfDetectionTimeIsTolerated) {
  LoneNode node(without_probes());
  HeartbeatCluster cluster(node, 20, "1s");
  for (int pause = 0; pause < 10; ++pause) {
    cluster.run(480ms, all_but_the_first);
    cluster.run(700ms, all_reachable);
  }
  EXPECT_TRUE(cluster.failed.empty());
  EXPECT_TRUE(cluster.deads_sent.empty());
}

TEST(Heartbeat, IsolatedNodeDeclaresNoFailures) {
  LoneNode node(without_probes());
  HeartbeatCluster cluster(node, 20, "1s");
  cluster.run(3s, none_reachable);
  EXPECT_TRUE(cluster.failed.empty());
  EXPECT_GT(node.stats().counters.quorum_probes, 0U);
}

TEST(Heartbeat, TwoMemberClusterDecidesWithoutVoters) {
  LoneNode node(without_probes());
  HeartbeatCluster cluster(node, 1, "1s");
  cluster.run(1s, none_reachable);
  EXPECT_TRUE(cluster.failed.contains("p0"));
}

TEST(Heartbeat, DetectionRestartsAfterLocalStall) {
  LoneNode node(without_probes());
  HeartbeatCluster cluster(node, 20, "1s");
  cluster.run(400ms, all_but_the_first);  // retries or a quorum probe are in progress
  // Stall this node for longer than the remaining detection time.
  const ByteVector ack = datagram_of(Ack{.sequence = SequenceNumber{1}, .payload = {}});
  node.receive_burst(ack, 1, 2s);
  cluster.run(300ms, all_but_the_first);
  EXPECT_TRUE(cluster.failed.empty());
  cluster.run(700ms, all_but_the_first);
  EXPECT_TRUE(cluster.failed.contains("p0"));
}

TEST(Heartbeat, DryRunOnlyCountsAndTraces) {
  LoneNode node(without_probes());
  HeartbeatCluster cluster(node, 20, "1s,dry-run");
  cluster.run(2s, all_but_the_first);
  EXPECT_EQ(node.stats().counters.heartbeat_failures_dry_run, 1U);
  EXPECT_TRUE(cluster.failed.empty());
  EXPECT_TRUE(cluster.deads_sent.empty());
  cluster.run(1s, all_reachable);
  EXPECT_EQ(cluster.dry_run_failures, std::vector<std::string>{"p0"});
}

TEST(Heartbeat, DeadMemberIsNotifiedUntilItRefutes) {
  LoneNode node(without_probes());
  HeartbeatCluster cluster(node, 20, "1s");
  cluster.run(1s, all_but_the_first);
  ASSERT_TRUE(cluster.failed.contains("p0"));
  cluster.run(31s, all_but_the_first);  // gossip has ended
  cluster.deads_sent.clear();
  cluster.run(10s, all_but_the_first);
  EXPECT_GE(cluster.deads_sent["p0"], 7);
  EXPECT_LE(cluster.deads_sent["p0"], 11);
  cluster.deliver(Peer{.name = "p0", .host = 10}.alive(2, meta_with("1s")));
  cluster.run(2s, all_reachable);
  cluster.deads_sent.clear();
  cluster.failed.clear();
  cluster.run(2s, all_reachable);
  EXPECT_TRUE(cluster.deads_sent.empty());
  cluster.run(1s, all_but_the_first);
  EXPECT_TRUE(cluster.failed.contains("p0")) << "heartbeats have resumed";
}

TEST(Heartbeat, DistantMemberIsReportedOnceAndDoesNotFail) {
  LoneNode node(without_probes());
  node.receive_message(Peer{.name = "far", .host = 10}.alive(1, meta_with("200ms")));
  // The round trip takes longer than half the detection time.
  std::vector<std::pair<Instant, SequenceNumber>> on_the_way;
  std::size_t too_far_traces = 0;
  for (const Instant end = node.now() + 10s; node.now() < end;) {
    node.advance(1ms);
    for (const ByteVector& message : node.take_messages(MessageType::ping)) {
      Scratch scratch;
      on_the_way.emplace_back(node.now() + 120ms, decode_ping(body_of(message), scratch)->sequence);
    }
    while (!on_the_way.empty() && on_the_way.front().first <= node.now()) {
      node.receive_message(Ack{.sequence = on_the_way.front().second, .payload = {}});
      on_the_way.erase(on_the_way.begin());
    }
    for (const CapturedEvent& kept : node.take_events()) {
      EXPECT_FALSE(kept.is(MemberEventKind::failed));
      too_far_traces += kept.is(TraceKind::path_degraded);
    }
  }
  EXPECT_EQ(too_far_traces, 1U);
}

TEST(Heartbeat, SlowFirstAckIsNotReportedAsDistant) {
  LoneNode node(without_probes());
  node.receive_message(Peer{.name = "near", .host = 10}.alive(1, meta_with("200ms")));
  bool first = true;
  for (const Instant end = node.now() + 5s; node.now() < end;) {
    node.advance(1ms);
    for (const ByteVector& message : node.take_messages(MessageType::ping)) {
      Scratch scratch;
      const Ack ack{.sequence = decode_ping(body_of(message), scratch)->sequence, .payload = {}};
      if (std::exchange(first, false)) node.advance(200ms);
      node.receive_message(ack);
    }
    for (const CapturedEvent& kept : node.take_events())
      EXPECT_FALSE(kept.is(TraceKind::path_degraded));
  }
  EXPECT_FALSE(first);
}

TEST(Heartbeat, BriefPingGetsAckWithoutGossip) {
  LoneNode node(without_probes());
  node.receive_message(Peer{.name = "news", .host = 10}.alive(1));
  node.take_packets();
  const Ping ping{.sequence = SequenceNumber{7},
                  .node = "me",
                  .source = {},
                  .digest_summary = digest_summary_brief};
  node.receive_message(ping);
  const std::vector<SentPacket> packets = node.take_packets();
  ASSERT_EQ(packets.size(), 1U);
  EXPECT_LE(packets[0].bytes.size(), 32U);
}

TEST(Heartbeat, MemberThatNeverAcksIsPingedOncePerSecond) {
  LoneNode node(without_probes());
  node.receive_message(Peer{.name = "forged", .host = 99}.alive(1, meta_with("20ms")));
  node.advance(1s);
  node.take_packets();
  std::size_t packets = 0, bytes = 0;
  for (int second = 0; second < 60; ++second) {
    node.advance(1s);
    for (const SentPacket& packet : node.take_packets()) {
      if (packet.to != Peer{.name = "", .host = 99}.endpoint()) continue;
      ++packets;
      bytes += packet.bytes.size();
    }
  }
  EXPECT_LE(packets, 150U) << "includes SWIM probes and suspect messages";
  EXPECT_LE(bytes, 30'000U);
}

TEST(Heartbeat, EachShardObservesItsOwnMembers) {
  EngineOptions options = without_probes();
  ShardedNode node(options, 2);
  HeartbeatCluster cluster(node, 20, "1s");
  EXPECT_EQ(cluster.heartbeats.size(), 20U);
  cluster.run(1s, [](std::size_t peer) { return peer != 3 && peer != 4; });
  EXPECT_TRUE(cluster.failed.contains("p3"));
  EXPECT_TRUE(cluster.failed.contains("p4"));
  EXPECT_EQ(cluster.failed.size(), 2U);
}

}  // namespace
}  // namespace starling::test
