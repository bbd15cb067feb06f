// Tests the datagrams and the rate limit of quorum probes (core/detector/quorum_round.h).
#include "core/detector/quorum_round.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <set>
#include <tuple>

#include "core/detector/quorum_probe.h"
#include "tests/support/scripted_cluster.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

TEST(QuorumSequence, FieldsSurvivePackingAndLeaveShardIdZero) {
  for (const QuorumSequence& fields : {QuorumSequence{},
                                       {.probe = QuorumProbe::probes_max - 1},
                                       {.generation = QuorumSequence::generations - 1},
                                       {.round = QuorumSequence::target_round},
                                       {.voter = voters_max - 1}}) {
    const QuorumSequence read = QuorumSequence::unpack(fields.pack());
    EXPECT_EQ(std::tie(read.probe, read.generation, read.round, read.voter),
              std::tie(fields.probe, fields.generation, fields.round, fields.voter));
    EXPECT_TRUE(is_quorum_ack(fields.pack()));
    EXPECT_EQ(to_number(fields.pack()) >> 24, 0u);
  }
}

TEST(QuorumRound, VerdictFollowsPingsTcpPingAndRequestToEveryVoter) {
  ScriptedCluster cluster({.peers = 100, .first_detect = "1s"});
  cluster.silence(0);
  ASSERT_TRUE(cluster.run_until_failed("p0", 1s));
  std::set<int> asked;
  for (const SentMessage& request : cluster.sent_about(MessageType::indirect_ping, "p0"))
    asked.insert(request.host);
  EXPECT_EQ(asked.size(), 99u);
  EXPECT_FALSE(asked.contains(0));
  EXPECT_EQ(std::ranges::count_if(cluster.sent_about(MessageType::ping, "p0"),
                                  &SentMessage::is_quorum_ping),
            pings_per_round * quorum_rounds_min);
  EXPECT_EQ(cluster.dials[0].size(), quorum_rounds_min - 1) << "each round after the first dials";
  EXPECT_EQ(cluster.counters().quorum_probe_packets, cluster.quorum_datagrams_per_second_peak());
  const Explanation explanation = cluster.explain("p0");
  EXPECT_EQ(explanation.voters, 99u);
  EXPECT_EQ(explanation.voters_responded, 99u);
  EXPECT_NE(explanation.decided_at, Instant{});
}

TEST(QuorumRound, PingsShareNoSegmentedSend) {
  ScriptedCluster cluster({.first_detect = "1s"});
  cluster.silence(0);
  ASSERT_TRUE(cluster.run_until_failed("p0", 1s));
  const auto is_alone = [](const auto& ping) { return ping.is_quorum_ping() && ping.ungrouped; };
  EXPECT_EQ(std::ranges::count_if(cluster.sent_about(MessageType::ping, "p0"), is_alone),
            pings_per_round * quorum_rounds_min);
}

// Only the last of 99 voters reaches p0, and its first two attempts are lost.
TEST(QuorumRound, LossAmongVotersRepeatsRequestsToAllOfThem) {
  ScriptedCluster cluster({.peers = 100, .first_detect = "1s"});
  int pings = 0, attempts = 0;
  cluster.acks = [&](int, std::string_view member) { return !member.empty() || ++pings % 3 != 0; };
  cluster.relays = [&](int voter, int) { return voter == 99 && ++attempts > 2; };
  cluster.cut_direct_path(0);
  cluster.host(0).tcp = ScriptedHost::Tcp::ignore;
  EXPECT_FALSE(cluster.run_until_failed("p0", 2s));
  EXPECT_EQ(cluster.explain("p0").path, PathState::indirect);
  EXPECT_EQ(cluster.explain("p0").heartbeat_loss_percent, 100u);
}

// A request holds the name of the target and, twice, the name of the observer.
TEST(QuorumRound, LongestNamesStillGiveVerdict) {
  ScriptedSetup setup{.peers = 5};
  setup.options.name = std::string(setup.options.capacity.name_bytes_max, 'o');
  ScriptedCluster cluster(setup);
  const std::string name(setup.options.capacity.name_bytes_max, 't');
  cluster.announce({.name = name, .host = 30, .detect = "1s"});
  cluster.run(2s);
  cluster.silence(30);
  EXPECT_TRUE(cluster.run_until_failed(name, 750ms));
}

// With 140 observed members, the limit is quorum_datagrams_per_second.
TEST(QuorumRound, HundredSilentMembersStayWithinRateLimit) {
  for (const int peers : {140, 100}) {
    ScriptedCluster cluster({.peers = peers, .detect = "1s"});
    cluster.silence(0, 100);
    cluster.run(8s);
    EXPECT_GT(cluster.counters().quorum_probes_deferred, 0u);
    EXPECT_LE(cluster.quorum_datagrams_per_second_peak(), quorum_datagrams_per_second)
        << peers - 100 << " peers respond";
  }
}

TEST(QuorumRound, LimitGrowsWithObservedMembersAndDeferredProbesRunLater) {
  ScriptedCluster cluster({.peers = 240, .detect = "1s"});
  cluster.silence(0, 100);
  EXPECT_TRUE(cluster.run_until([&] { return cluster.failed.size() == 100; }, 20s));
  EXPECT_GT(cluster.quorum_datagrams_per_second_peak(), quorum_datagrams_per_second);
  EXPECT_LE(cluster.quorum_datagrams_per_second_peak(), 8u * 241);
}

}  // namespace
}  // namespace starling::test
