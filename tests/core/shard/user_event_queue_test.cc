#include "core/shard/user_event_queue.h"

#include <gtest/gtest.h>

#include "tests/support/log_cluster.h"

namespace starling {
namespace {

using namespace std::chrono_literals;
using test::LogCluster;

TEST(UserEventQueue, SerfsSizeLimitAppliesOnlyWhileSerfMembersExist) {
  LogCluster cluster;
  cluster.burst(0, 1, 600);
  cluster.run(1ms);
  cluster.add_serf_peer(0, 9);
  cluster.burst(0, 1, 600);
  cluster.run(1ms);
  EXPECT_EQ(cluster.completions(0)[0].result(), CommandResult::ok);
  EXPECT_EQ(cluster.completions(0)[1].text(),
            "user event exceeds configured limit of 512 bytes before encoding");
  EXPECT_EQ(cluster.accounted(1), 1u);
}

TEST(UserEventQueue, OversizedNameOrEventIsRejected) {
  LogCluster cluster(
      {.configure = [](int, EngineOptions& options) { options.events.event_bytes_max = 20'000; }});
  const std::string name(event_name_bytes_max + 1, 'n');
  cluster.send(0, "", {.name = name});
  cluster.burst(0, 1, 20'000);
  cluster.run(1ms);
  EXPECT_EQ(cluster.completions(0)[0].text(), "user event name exceeds limit of 9216 bytes");
  EXPECT_EQ(cluster.completions(0)[1].text(), "user event exceeds limit of 20000 bytes");
}

TEST(UserEventQueue, StampCountsTowardTheLimitUnlessTheEventIsAuxiliary) {
  LogCluster cluster(
      {.configure = [](int, EngineOptions& options) { options.events.event_bytes_max = 100; }});
  cluster.add_serf_peer(0, 9);
  const std::string stamp(event_stamp_bytes_max + 1, 's');
  cluster.send(0, "", {.stamp = as_bytes(stamp).first(100)});
  cluster.send(0, "", {.stamp = as_bytes(stamp), .auxiliary = true});
  cluster.send(0, std::string(9 << 20, 'x'), {.stamp = as_bytes("s"), .auxiliary = true});
  ASSERT_TRUE(cluster.run_until([&] { return !cluster.auxiliary(1).empty(); }, 5s));
  EXPECT_EQ(cluster.completions(0)[0].text(), "user event exceeds limit of 100 bytes");
  EXPECT_EQ(cluster.completions(0)[1].text(), "user event stamp exceeds limit of 65536 bytes");
  EXPECT_EQ(cluster.completions(0)[2].number(), 0u);
  EXPECT_EQ(cluster.auxiliary(1)[0].payload.size(), 9u << 20);
}

TEST(UserEventQueue, StampedEventIgnoresItsStopRule) {
  LogCluster cluster;
  cluster.send(0, "p", {.gossip = {.kind = StopKind::hops}, .stamp = as_bytes("s")});
  ASSERT_TRUE(cluster.run_until_delivered(1, 5ms));
  EXPECT_EQ(cluster.delivered(1)[0].stamp, "s");
}

TEST(UserEventQueue, EventAboveThePacketSizeIgnoresItsStopRule) {
  LogCluster cluster({.configure = [](int, EngineOptions& options) {
    options.serf.user_event_bytes_max = 9'216;
  }});
  cluster.send(0, std::string(4'000, 'x'), {.gossip = {.kind = StopKind::hops}});
  EXPECT_TRUE(cluster.run_until_delivered(1, 50ms));
}

TEST(UserEventQueue, StampedEventIsRefusedWithoutLogs) {
  LogCluster cluster({.configure = [](int, EngineOptions& options) {
    options.swim.digests = false;
    options.swim.streams = true;
  }});
  cluster.send(0, "p", {.stamp = as_bytes("s")});
  cluster.run(1ms);
  EXPECT_EQ(cluster.completions(0).at(0).result(), CommandResult::refused);
}

TEST(UserEventQueue, BurstWithAStopRuleIsHeldBackAndLosesNothing) {
  LogCluster cluster;
  for (std::size_t i = 0; i < 1'000; ++i) {
    cluster.send(0, LogCluster::numbered(i), {.gossip = {.kind = StopKind::hops}});
  }
  cluster.run(1s);
  EXPECT_LE(cluster.completions(0).size(), UserEventQueue::gossip_burst + 250);
  EXPECT_GT(cluster.counters(0).event_wait_rate_nanoseconds, 900'000'000u);
  EXPECT_TRUE(cluster.run_until_delivered(1'000, 5s));
}

TEST(UserEventQueue, RaisedRateLimitAdmitsMoreEventsWithAStopRule) {
  LogCluster cluster({.configure = [](int, EngineOptions& options) {
    options.serf.gossiped_events_per_second_max = 1'000;
  }});
  for (std::size_t i = 0; i < 1'000; ++i) {
    cluster.send(0, LogCluster::numbered(i), {.gossip = {.kind = StopKind::hops}});
  }
  cluster.run(500ms);
  EXPECT_GT(cluster.completions(0).size(), 500U);
  EXPECT_LE(cluster.completions(0).size(), UserEventQueue::gossip_burst + 500);
}

TEST(UserEventQueue, BenchmarkEventWithAStopRuleIsGossipedOrRefused) {
  LogCluster cluster({.configure = [](int, EngineOptions& options) {
    options.serf.user_event_bytes_max = 9'216;
  }});
  commands::UserEvent event{
      .name = events::benchmark_name, .gossip = {.kind = StopKind::hops}, .benchmark = true};
  cluster.send(0, "small", event);
  cluster.send(0, std::string(4'000, 'x'), event);
  event.name = "deploy";
  cluster.send(0, "small", event);
  cluster.run(50ms);
  EXPECT_EQ(cluster.completions(0).at(0).result(), CommandResult::ok);
  EXPECT_EQ(cluster.completions(0).at(1).result(), CommandResult::refused);
  EXPECT_EQ(cluster.completions(0).at(2).result(), CommandResult::refused);
  EXPECT_EQ(cluster.counters(0).log_events_sent, 0U);
}

}  // namespace
}  // namespace starling
