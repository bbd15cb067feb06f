// Tests quorum probes for suspected members (core/rounds/quorum_probe.h).
#include "core/rounds/quorum_probe.h"

#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <set>

#include "tests/core/rounds/detector_fixture.h"
#include "tests/support/node_helpers.h"
#include "tests/support/sharded_node.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

// A node among simulated peers p0, p1, ...
template <class Tested>
class QuorumCluster {
 public:
  using Reachable = std::function<bool(std::size_t peer)>;

  // The first `together` peers share the address of peer 0, like members behind a gateway.
  QuorumCluster(Tested& node, std::size_t peers, std::size_t together = 1)
      : node_(node), together_(together), names_(peers) {
    for (std::size_t i = 0; i < peers; ++i) {
      names_[i] = "p" + std::to_string(i);
      deliver(Peer{.name = names_[i], .host = host_of(i)}.alive(1));
    }
    node_.take_events();
  }

  // Advances time. Peers that satisfy `reachable` ack pings and relay indirect pings.
  void run(Duration duration, const Reachable& reachable) {
    for (const Instant end = node_.now() + duration; node_.now() < end;) {
      node_.advance(5ms);
      for (const SentPacket& packet : node_.take_packets()) answer(packet, reachable);
      for (const CapturedEvent& kept : node_.take_events()) {
        if (kept.is(TraceKind::quorum_result)) {
          results.emplace_back(kept.text());
        }
        if (kept.is(MemberEventKind::failed)) {
          failed.insert(kept.name());
        }
      }
    }
  }
  // Makes the node one of the accusers, so that it does not wait for other accusers.
  void suspect_locally(std::string_view name) {
    deliver(suspect(name, 1, "p1"));
    deliver(suspect(name, 1, "me"));
  }
  template <class Message>
  void deliver(const Message& message) {
    if constexpr (std::is_same_v<Tested, ShardedNode>) {
      node_.receive_message(0, message);
    } else {
      node_.receive_message(message);
    }
  }

  bool path_to_p0_broken = false;  // only the direct path; voters still reach p0
  std::vector<std::string> results;
  std::set<std::string> failed;
  std::set<IpAddress> asked;                      // recipients of indirect pings
  std::map<std::string, std::size_t> deads_sent;  // messages sent, by member

 private:
  std::uint8_t host_of(std::size_t peer) const {
    return static_cast<std::uint8_t>(10 + (peer < together_ ? 0 : peer - together_ + 1));
  }

  void answer(const SentPacket& packet, const Reachable& reachable) {
    const std::size_t peer = std::to_integer<std::size_t>(packet.to.address.bytes()[3]) - 10;
    for (const ByteVector& message : packet.messages) {
      Scratch scratch;
      if (message.front() == std::byte{static_cast<std::uint8_t>(MessageType::dead)}) {
        ++deads_sent[std::string(decode_dead(body_of(message), scratch)->node)];
      }
      if (!reachable(peer)) continue;
      const bool is_ping =
          message.front() == std::byte{static_cast<std::uint8_t>(MessageType::ping)};
      if (is_ping && !(path_to_p0_broken && peer == 0)) {
        deliver(Ack{.sequence = decode_ping(body_of(message), scratch)->sequence, .payload = {}});
      }
      if (message.front() == std::byte{static_cast<std::uint8_t>(MessageType::indirect_ping)}) {
        const auto ping = decode_indirect_ping(body_of(message), scratch);
        asked.insert(packet.to.address);
        if (reachable(std::to_integer<std::size_t>(ping->target[3]) - 10)) {
          deliver(Ack{.sequence = ping->sequence, .payload = {}});
        }
      }
    }
  }

  Tested& node_;
  std::size_t together_;
  std::vector<std::string> names_;
};

TEST(QuorumProbe, UnreachableSuspectIsDeclaredDead) {
  LoneNode node(without_probes());
  QuorumCluster cluster(node, 20);
  cluster.suspect_locally("p0");
  cluster.run(40s, all_but_the_first);
  EXPECT_EQ(cluster.results, std::vector<std::string>{"gone"});
  EXPECT_TRUE(cluster.failed.contains("p0"));
  EXPECT_GT(cluster.deads_sent["p0"], 0U);
  EXPECT_GE(cluster.asked.size(), 16U);
  EXPECT_EQ(node.stats().counters.quorum_probes, 1U);
}

TEST(QuorumProbe, SuspectReachedByVoterStaysAlive) {
  LoneNode node(without_probes());
  QuorumCluster cluster(node, 20);
  cluster.path_to_p0_broken = true;
  cluster.suspect_locally("p0");
  cluster.run(40s, all_reachable);
  EXPECT_TRUE(cluster.failed.empty());
  EXPECT_EQ(cluster.deads_sent.size(), 0U);
  ASSERT_FALSE(cluster.results.empty());
  for (const std::string& result : cluster.results) EXPECT_EQ(result, "alive");
}

TEST(QuorumProbe, IsolatedNodeMarksFailedLocallyWithoutBroadcast) {
  LoneNode node(without_probes());
  QuorumCluster cluster(node, 20);
  cluster.suspect_locally("p0");
  cluster.run(60s, none_reachable);
  ASSERT_GE(cluster.results.size(), 2U);
  for (const std::string& result : cluster.results) EXPECT_EQ(result, "inconclusive");
  EXPECT_TRUE(cluster.failed.contains("p0")) << "the member is marked failed locally";
  EXPECT_TRUE(cluster.deads_sent.empty()) << "an unconfirmed death is not broadcast";
}

TEST(QuorumProbe, NonAccuserWaitsForDeadMessageFromAccusers) {
  LoneNode node(without_probes());
  QuorumCluster cluster(node, 20);
  for (const std::string_view accuser : {"p1", "p2", "p3"}) {
    cluster.deliver(suspect("p0", 1, accuser));
  }
  // The suspicion lasts just over four seconds with 21 members. No local probe fails meanwhile.
  cluster.run(5s, all_reachable);
  EXPECT_EQ(node.stats().counters.quorum_probes, 0U);
  cluster.deliver(dead("p0", 1, "p1"));
  cluster.run(20s, all_but_the_first);
  EXPECT_EQ(node.stats().counters.quorum_probes, 0U);
  EXPECT_TRUE(cluster.failed.contains("p0"));
}

TEST(QuorumProbe, UsesVotersFromAllShards) {
  ShardedNode node(without_probes(), 4);
  QuorumCluster cluster(node, 24);
  cluster.suspect_locally("p0");
  cluster.run(40s, all_but_the_first);
  ASSERT_FALSE(cluster.results.empty());
  EXPECT_EQ(cluster.results.front(), "gone");
  EXPECT_TRUE(cluster.failed.contains("p0"));
  EXPECT_GE(cluster.asked.size(), 14U) << "one shard owns only about six members";
}

// There are more suspects than concurrent quorum probes, and all of them are down.
TEST(QuorumProbe, MassFailureSkipsRemainingQuorumProbes) {
  EngineOptions options = without_probes();
  options.capacity.members_max = 512;
  LoneNode node(options);
  QuorumCluster cluster(node, 230, 200);
  for (std::size_t i = 0; i < 200; ++i) cluster.suspect_locally("p" + std::to_string(i));
  cluster.run(60s, all_but_the_first);
  EXPECT_EQ(cluster.failed.size(), 200U);
  EXPECT_LT(node.stats().counters.quorum_probes, 150U)
      << "the remaining suspects need no quorum probe";
}

// There are more suspects than concurrent quorum probes, and all of them are healthy.
TEST(QuorumProbe, MassFalseSuspicionCausesNoFailures) {
  EngineOptions options = without_probes();
  options.capacity.members_max = 512;
  LoneNode node(options);
  QuorumCluster cluster(node, 230, 200);
  for (std::size_t i = 0; i < 200; ++i) cluster.suspect_locally("p" + std::to_string(i));
  cluster.run(60s, all_reachable);
  EXPECT_TRUE(cluster.failed.empty());
}

}  // namespace
}  // namespace starling::test
