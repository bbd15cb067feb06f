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
class Court {
 public:
  using Hears = std::function<bool(std::size_t peer)>;

  // The first `together` peers share the address of peer 0, like members behind a gateway.
  Court(Tested& node, std::size_t peers, std::size_t together = 1)
      : node_(node), together_(together), names_(peers) {
    for (std::size_t i = 0; i < peers; ++i) {
      names_[i] = "p" + std::to_string(i);
      tell(Peer{.name = names_[i], .host = host_of(i)}.alive(1));
    }
    node_.take_events();
  }

  // Advances time. Peers that satisfy `reachable` ack pings and relay indirect pings.
  void run(Duration duration, const Hears& hears) {
    for (const Instant end = node_.now() + duration; node_.now() < end;) {
      node_.advance(5ms);
      for (const SentPacket& packet : node_.take_packets()) answer(packet, hears);
      for (const KeptEvent& kept : node_.take_events()) {
        if (kept.is(TraceKind::quorum_result)) {
          findings.emplace_back(kept.text());
        }
        if (kept.is(MemberEventKind::failed)) {
          failed.insert(kept.name());
        }
      }
    }
  }
  // Makes the node one of the accusers, so that it does not wait for other accusers.
  void suspect_of_our_own(std::string_view name) {
    tell(suspect(name, 1, "p1"));
    tell(suspect(name, 1, "me"));
  }
  template <class Message>
  void tell(const Message& message) {
    if constexpr (std::is_same_v<Tested, ShardedNode>) {
      node_.receive_message(0, message);
    } else {
      node_.receive_message(message);
    }
  }

  bool way_to_the_first_is_lost = false;  // only the direct path; voters still reach p0
  std::vector<std::string> findings;
  std::set<std::string> failed;
  std::set<IpAddress> asked;                      // recipients of indirect pings
  std::map<std::string, std::size_t> deads_said;  // messages sent, by member

 private:
  std::uint8_t host_of(std::size_t peer) const {
    return static_cast<std::uint8_t>(10 + (peer < together_ ? 0 : peer - together_ + 1));
  }

  void answer(const SentPacket& packet, const Hears& hears) {
    const std::size_t peer = std::to_integer<std::size_t>(packet.to.address.bytes()[3]) - 10;
    for (const ByteVector& message : packet.messages) {
      Scratch scratch;
      if (message.front() == std::byte{static_cast<std::uint8_t>(MessageType::dead)}) {
        ++deads_said[std::string(decode_dead(body_of(message), scratch)->node)];
      }
      if (!hears(peer)) continue;
      const bool ping = message.front() == std::byte{static_cast<std::uint8_t>(MessageType::ping)};
      if (ping && !(way_to_the_first_is_lost && peer == 0)) {
        tell(Ack{.sequence = decode_ping(body_of(message), scratch)->sequence, .payload = {}});
      }
      if (message.front() == std::byte{static_cast<std::uint8_t>(MessageType::indirect_ping)}) {
        const auto ping = decode_indirect_ping(body_of(message), scratch);
        asked.insert(packet.to.address);
        if (hears(std::to_integer<std::size_t>(ping->target[3]) - 10)) {
          tell(Ack{.sequence = ping->sequence, .payload = {}});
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
  Court court(node, 20);
  court.suspect_of_our_own("p0");
  court.run(40s, all_but_the_first);
  EXPECT_EQ(court.findings, std::vector<std::string>{"gone"});
  EXPECT_TRUE(court.failed.contains("p0"));
  EXPECT_GT(court.deads_said["p0"], 0U);
  EXPECT_GE(court.asked.size(), 16U);
  EXPECT_EQ(node.stats().counters.quorum_probes, 1U);
}

TEST(QuorumProbe, SuspectReachedByVoterStaysAlive) {
  LoneNode node(without_probes());
  Court court(node, 20);
  court.way_to_the_first_is_lost = true;
  court.suspect_of_our_own("p0");
  court.run(40s, everybody);
  EXPECT_TRUE(court.failed.empty());
  EXPECT_EQ(court.deads_said.size(), 0U);
  ASSERT_FALSE(court.findings.empty());
  for (const std::string& finding : court.findings) EXPECT_EQ(finding, "alive");
}

TEST(QuorumProbe, IsolatedNodeMarksFailedLocallyWithoutBroadcast) {
  LoneNode node(without_probes());
  Court court(node, 20);
  court.suspect_of_our_own("p0");
  court.run(60s, nobody);
  ASSERT_GE(court.findings.size(), 2U);
  for (const std::string& finding : court.findings) EXPECT_EQ(finding, "inconclusive");
  EXPECT_TRUE(court.failed.contains("p0")) << "the member is marked failed locally";
  EXPECT_TRUE(court.deads_said.empty()) << "an unconfirmed death is not broadcast";
}

TEST(QuorumProbe, NonAccuserWaitsForDeadMessageFromAccusers) {
  LoneNode node(without_probes());
  Court court(node, 20);
  for (const std::string_view accuser : {"p1", "p2", "p3"}) {
    court.tell(suspect("p0", 1, accuser));
  }
  // The suspicion lasts just over four seconds with 21 members. No local probe fails meanwhile.
  court.run(5s, everybody);
  EXPECT_EQ(node.stats().counters.quorum_probes, 0U);
  court.tell(dead("p0", 1, "p1"));
  court.run(20s, all_but_the_first);
  EXPECT_EQ(node.stats().counters.quorum_probes, 0U);
  EXPECT_TRUE(court.failed.contains("p0"));
}

TEST(QuorumProbe, UsesVotersFromAllShards) {
  ShardedNode node(without_probes(), 4);
  Court court(node, 24);
  court.suspect_of_our_own("p0");
  court.run(40s, all_but_the_first);
  ASSERT_FALSE(court.findings.empty());
  EXPECT_EQ(court.findings.front(), "gone");
  EXPECT_TRUE(court.failed.contains("p0"));
  EXPECT_GE(court.asked.size(), 14U) << "one shard owns only about six members";
}

// There are more suspects than concurrent quorum probes, and all of them are down.
TEST(QuorumProbe, MassFailureSkipsRemainingQuorumProbes) {
  EngineOptions options = without_probes();
  options.capacity.members_max = 512;
  LoneNode node(options);
  Court court(node, 230, 200);
  for (std::size_t i = 0; i < 200; ++i) court.suspect_of_our_own("p" + std::to_string(i));
  court.run(60s, all_but_the_first);
  EXPECT_EQ(court.failed.size(), 200U);
  EXPECT_LT(node.stats().counters.quorum_probes, 150U)
      << "the remaining suspects need no quorum probe";
}

// There are more suspects than concurrent quorum probes, and all of them are healthy.
TEST(QuorumProbe, MassFalseSuspicionCausesNoFailures) {
  EngineOptions options = without_probes();
  options.capacity.members_max = 512;
  LoneNode node(options);
  Court court(node, 230, 200);
  for (std::size_t i = 0; i < 200; ++i) court.suspect_of_our_own("p" + std::to_string(i));
  court.run(60s, everybody);
  EXPECT_TRUE(court.failed.empty());
}

}  // namespace
}  // namespace starling::test
