// Tests the measurement and the reports of degraded paths (core/detector/path.h).
#include "core/detector/path.h"

#include <gtest/gtest.h>

#include "tests/support/scripted_cluster.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

// Expects that p0 is the only degraded path, and that its last trace and its explanation agree.
void expect_degraded(ScriptedCluster& cluster, PathState state, Duration in_effect) {
  const Explanation explanation = cluster.explain("p0");
  EXPECT_EQ(to_text(explanation.path), to_text(state));
  EXPECT_EQ(explanation.detect_in_effect, in_effect);
  EXPECT_EQ(cluster.stats().paths_degraded, 1u);
  EXPECT_TRUE(cluster.failed.empty());
  const std::vector<RecordedEvent> traces = cluster.traces(TraceKind::path_degraded, "p0");
  ASSERT_FALSE(traces.empty());
  EXPECT_EQ(traces.back().event.text(), to_text(state));
  EXPECT_EQ(Duration(traces.back().event.number()), in_effect);
}

void expect_recovered(ScriptedCluster& cluster) {
  EXPECT_EQ(to_text(cluster.explain("p0").path), "healthy");
  EXPECT_EQ(cluster.stats().paths_degraded, 0u);
  EXPECT_EQ(cluster.traces(TraceKind::path_recovered, "p0").size(), 1u);
}

// Pauses p0 from just before its next heartbeat until `silence` after it.
void delay_next_ack(ScriptedCluster& cluster, Duration silence) {
  cluster.sent.clear();
  cluster.pause(0);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.heartbeats_to("p0") > 0; }, 1s));
  cluster.run(silence);
  cluster.restore(0);
  cluster.run(1ms);
}

TEST(Path, HealthyPathIsExplainedButNotTraced) {
  ScriptedCluster cluster({.first_detect = "1s", .warm_up = 0s});
  cluster.host(0).round_trip = 10ms;
  cluster.run(3s);
  const Explanation explanation = cluster.explain("p0");
  EXPECT_TRUE(explanation.observed);
  EXPECT_EQ(explanation.path, PathState::healthy);
  EXPECT_EQ(explanation.detect_in_effect, 1s);
  EXPECT_EQ(explanation.round_trip, 10ms);
  EXPECT_EQ(explanation.heartbeat_loss_percent, 0u);
  EXPECT_GE(explanation.last_ack, cluster.now() - 250ms);
  EXPECT_TRUE(cluster.traces(TraceKind::path_degraded, "p0").empty());
  EXPECT_FALSE(cluster.explain("p1").observed);
}

TEST(Path, IndirectPathNamesItsRelayAndIsReportedPeriodically) {
  for (const std::uint32_t shards : {1u, 2u, 8u}) {
    ScriptedCluster cluster({.first_detect = "1s", .shards = shards});
    cluster.cut_direct_path(0);
    cluster.relays = [](int voter, int) { return voter == 7; };
    cluster.run(1s);
    expect_degraded(cluster, PathState::indirect, 0s);
    EXPECT_EQ(cluster.explain("p0").relay, cluster.endpoint(7));
    cluster.relays = nullptr;
    cluster.run(path_report_interval);
    const std::vector<RecordedEvent> traces = cluster.traces(TraceKind::path_degraded, "p0");
    ASSERT_EQ(traces.size(), 2u);
    EXPECT_EQ(traces[0].event.endpoint(), cluster.endpoint(7));
    EXPECT_GE(traces[1].at - traces[0].at, path_report_interval);
    cluster.restore(0);
    cluster.run(300ms);
    expect_recovered(cluster);
  }
}

TEST(Path, BlockedUdpIsReportedAsTcpOnly) {
  ScriptedCluster cluster({.first_detect = "1s"});
  cluster.host(0).direct = false;
  cluster.relays = [](int, int) { return false; };
  cluster.run(30s);
  expect_degraded(cluster, PathState::tcp_only, 0s);
}

TEST(Path, SilentMemberWithoutMajorityIsReportedAsUnreachable) {
  ScriptedCluster cluster({.first_detect = "1s"});
  cluster.silence(0, 15);
  cluster.run(2s);
  expect_degraded(cluster, PathState::unreachable, 0s);
}

TEST(Path, FourthRetriedHeartbeatMakesPathLossyUntilAllExpire) {
  ScriptedCluster cluster({.first_detect = "1s"});
  int losses = 0;
  cluster.acks = [&](int host, std::string_view) { return host != 0 || losses-- <= 0; };
  for (int retried = 0; retried < 4; ++retried) {
    EXPECT_EQ(cluster.stats().paths_degraded, 0u) << retried;
    cluster.sent.clear();
    losses = 1'000;
    ASSERT_TRUE(cluster.run_until([&] { return cluster.heartbeats_to("p0") > 0; }, 1s));
    losses = 0;
    cluster.run(100ms);
  }
  expect_degraded(cluster, PathState::lossy, 1s);
  EXPECT_EQ(cluster.explain("p0").heartbeat_loss_percent, 12u);
  cluster.run(31 * 250ms);
  EXPECT_EQ(cluster.stats().paths_degraded, 1u);
  cluster.run(250ms);
  expect_recovered(cluster);
}

TEST(Path, PauseDoublesDetectionTimeAndQuietPeriodsHalveIt) {
  ScriptedCluster cluster({.first_detect = "1s"});
  delay_next_ack(cluster, 240ms);
  EXPECT_EQ(cluster.explain("p0").detect_in_effect, 1s);
  cluster.run(1s);
  delay_next_ack(cluster, 400ms);
  expect_degraded(cluster, PathState::slow, 2s);
  cluster.run(1s);
  delay_next_ack(cluster, 900ms);  // a failure at the requested detection time
  expect_degraded(cluster, PathState::slow, 4s);
  EXPECT_EQ(cluster.explain("p0").longest_heartbeat_gap, 900ms);
  cluster.run(doubling_lifetime - 500ms);
  expect_degraded(cluster, PathState::slow, 4s);
  cluster.run(1s);
  expect_degraded(cluster, PathState::slow, 2s);
  cluster.run(doubling_lifetime);
  expect_recovered(cluster);
  cluster.silence(0);
  EXPECT_TRUE(cluster.run_until_failed("p0", 750ms));
}

// The round trip takes longer than half the detection time.
TEST(Path, DistantMemberIsReportedOnceAndDoesNotFail) {
  ScriptedCluster cluster({.peers = 1, .detect = "200ms", .warm_up = 0s});
  cluster.host(0).round_trip = 120ms;
  cluster.run(10s);
  expect_degraded(cluster, PathState::slow, 0s);
  EXPECT_EQ(cluster.traces(TraceKind::path_degraded, "p0").size(), 1u);
}

TEST(Path, SlowFirstAckIsNotReported) {
  ScriptedCluster cluster({.peers = 1, .detect = "200ms", .warm_up = 1s - 1ms});
  delay_next_ack(cluster, 200ms);
  cluster.run(4s);
  EXPECT_TRUE(cluster.traces(TraceKind::path_degraded, "p0").empty());
  EXPECT_EQ(cluster.explain("p0").detect_in_effect, 200ms);
}

TEST(Path, ReportEndsWhenMemberFailsLeavesOrDropsItsDetectionTime) {
  for (const std::string_view end : {"fails", "leaves", "drops"}) {
    SCOPED_TRACE(end);
    ScriptedCluster cluster({.first_detect = "1s"});
    cluster.cut_direct_path(0);
    cluster.run(1s);
    expect_degraded(cluster, PathState::indirect, 0s);
    end == "drops" ? cluster.announce({.name = "p0", .host = 0, .incarnation = 2})
                   : cluster.deliver(dead("p0", 1, end == "leaves" ? "p0" : "p1"));
    cluster.run(2s);
    expect_recovered(cluster);
  }
}

// The time that a process was down says nothing about the path to its replacement.
TEST(Path, RestartAfterProcessExitKeepsDetectionTime) {
  for (const Duration downtime : {500ms, 4000ms}) {
    ScriptedCluster cluster({.first_detect = "1s", .abilities = ability_extensions});
    cluster.kill(0);
    ASSERT_TRUE(cluster.run_until_failed("p0", 20ms));
    cluster.run(downtime);
    cluster.restore(0);
    cluster.refute(0, 2);
    cluster.run(1s);
    EXPECT_EQ(cluster.explain("p0").detect_in_effect / 1ms, 1'000) << downtime / 1ms << " ms down";
  }
}

}  // namespace
}  // namespace starling::test
