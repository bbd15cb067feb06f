#include "core/events/append.h"

#include <gtest/gtest.h>

#include "tests/support/log_cluster.h"

namespace starling {
namespace {

using namespace std::chrono_literals;
using test::LogCluster;

TEST(Append, ByteRateHoldsTheSenderBack) {
  LogCluster cluster({.configure = [](int, EngineOptions& options) {
    options.events.bytes_per_second_max = 1'000'000;
  }});
  cluster.burst(0, 2'000, 1'000);
  cluster.run(1s);
  EXPECT_NEAR(static_cast<double>(cluster.completions(0).size()), 1'000, 30);
  EXPECT_GT(cluster.counters(0).event_wait_rate_nanoseconds, 900'000'000u);
  EXPECT_TRUE(cluster.run_until_delivered(2'000, 1'100ms));
}

TEST(Append, StoppedLocalApplicationHoldsTheSenderBackButNotOtherCommands) {
  LogCluster cluster;
  cluster.events_per_ms[0] = 0;
  cluster.burst(0, 10'000, 1'000);
  cluster.run(1s);
  EXPECT_LT(cluster.completions(0).size(), flow_window_total * 3 / 2);
  EXPECT_GT(cluster.counters(0).event_wait_local_nanoseconds, 900'000'000u);
  cluster.events_per_ms.clear();
  ASSERT_TRUE(cluster.run_until_delivered(10'000, 1s));
  EXPECT_EQ(cluster.missed(0), 0u);
}

TEST(Append, BurstUsesAtMostHalfOfSerfsLamportTimes) {
  LogCluster cluster;
  cluster.burst(0, 20'000);
  ASSERT_TRUE(cluster.run_until_delivered(20'000, 100ms));
  EXPECT_GE(cluster.stats(1).event_time, serf_copy_burst);
  EXPECT_LE(cluster.stats(1).event_time, serf_copy_burst + 6);
}

TEST(Append, SenderLearnsWhichEventsSerfMembersMiss) {
  LogCluster cluster;
  cluster.add_serf_peer(0, 9);
  cluster.send(0, std::string(600, 'x'), {.starling_only = true});
  cluster.burst(0, serf_copy_burst + 1);
  ASSERT_TRUE(cluster.run_until_delivered(serf_copy_burst + 2, 10ms));
  const std::vector<test::CapturedEvent>& done = cluster.completions(0);
  EXPECT_EQ(done.front().number(), 1u);
  EXPECT_NE(done.front().text().find("size"), std::string::npos);
  EXPECT_EQ(done[serf_copy_burst].number(), 0u);
  EXPECT_EQ(done.back().number(), 1u);
  EXPECT_NE(done.back().text().find("rate"), std::string::npos);
  EXPECT_EQ(cluster.counters(0).log_events_not_for_serf, 2u);
}

TEST(Append, GapsAndCountersOmitAuxiliaryEvents) {
  LogCluster cluster({.configure = [](int, EngineOptions& options) {
    options.capacity.log_store_bytes = 256u << 10;
  }});
  cluster.burst(0, 1);
  ASSERT_TRUE(cluster.run_until_delivered(1, 10ms));
  std::size_t sent = 0;
  for (const std::size_t ordinary : {0u, 3u}) {
    cluster.on_log_message = [](int, int to, const LogMessage&) { return to != 2; };
    cluster.burst(0, ordinary);
    for (int i = 0; i < 1'000; ++i, ++sent) {
      cluster.send(0, std::string(1'000, 'x'), {.stamp = as_bytes("s"), .auxiliary = true});
    }
    ASSERT_TRUE(cluster.run_until([&] { return cluster.auxiliary(1).size() == sent; }, 30s));
    cluster.on_log_message = nullptr;
    cluster.run(20s);
    EXPECT_LT(cluster.auxiliary(2).size(), sent - 500);
    EXPECT_EQ(cluster.missed(2), ordinary);
  }
  EXPECT_EQ(cluster.counters(0).log_events_sent, 4u);
  EXPECT_EQ(cluster.counters(1).log_events_delivered, 4u);
  EXPECT_EQ(cluster.counters(2).log_events_missed, 3u);
}

// A busy log would cause reports, and would fill the larger of the two stores.
TEST(Append, OneSmallEventPerSecondNeverMakesTheLogBusy) {
  LogCluster cluster;
  std::size_t messages = 0;
  cluster.on_log_message = [&](int, int, const LogMessage& message) {
    const auto* const data = std::get_if<LogData>(&message);
    EXPECT_TRUE(data == nullptr || data->window == 0);
    ++messages;
    return true;
  };
  constexpr std::size_t seconds = 3'000;  // more packets than a flow control window
  for (std::size_t second = 0; second < seconds; ++second) {
    cluster.send(0, "heartbeat", {.stamp = as_bytes("s"), .auxiliary = true});
    cluster.run(1s);
  }
  EXPECT_EQ(cluster.auxiliary(2).size(), seconds);
  // Two members receive and ack the packet, and three compare their heads.
  EXPECT_LE(messages, 7 * seconds);
}

TEST(Append, RestartWithoutStateRaisesTheEpoch) {
  LogCluster cluster;
  std::map<std::uint32_t, std::uint64_t> epochs;  // by run
  std::vector<std::uint32_t> runs;
  cluster.on_log_message = [&](int, int, const LogMessage& message) {
    if (const auto* const data = std::get_if<LogData>(&message)) {
      if (!epochs.contains(data->log.run)) runs.push_back(data->log.run);
      epochs[data->log.run] = data->epoch;
    }
    return true;
  };
  for (std::size_t run = 0; run < 3; ++run) {
    cluster.start(0);
    cluster.run(1ms);
    cluster.send(0, LogCluster::numbered(run, 600));  // too large to advance the event clock
    ASSERT_TRUE(cluster.run_until([&] { return cluster.accounted(1) > run; }, 60ms));
    cluster.run(60ms);
  }
  EXPECT_TRUE(cluster.is_in_order(1));
  EXPECT_EQ(cluster.missed(1), 0u);
  ASSERT_EQ(runs.size(), 3u);
  EXPECT_LT(epochs[runs[0]], epochs[runs[1]]);
  EXPECT_LT(epochs[runs[1]], epochs[runs[2]]);
}

TEST(Append, BurstOfAnotherSenderDoesNotKeepAnEventFromSerfMembers) {
  LogCluster cluster;
  for (int node = 0; node < 3; ++node) cluster.add_serf_peer(node, 9);
  cluster.burst(0, 5'000);
  ASSERT_TRUE(cluster.run_until_delivered(5'000, 50ms));
  ASSERT_GE(cluster.stats(1).event_queue, serf_copy_burst);
  cluster.burst(1, 1);
  cluster.run(1ms);
  EXPECT_EQ(cluster.completions(1).back().number(), 0u);
}

TEST(Append, SendersShareTheBudgetForSerfCopies) {
  LogCluster cluster;
  constexpr std::uint64_t rounds = 200;
  for (const int node : {0, 1, 2}) cluster.add_serf_peer(node, 9);
  for (std::uint64_t round = 0; round < rounds; ++round) {
    for (const int node : {0, 1, 2}) cluster.send(node, std::to_string(node));
    cluster.run(serf_copy_interval);
  }
  std::uint64_t copies = 3 * rounds;
  for (const int node : {0, 1, 2}) copies -= cluster.counters(node).log_events_not_for_serf;
  EXPECT_LE(copies, serf_copy_burst + rounds + 40);  // each sender keeps a small budget
}

}  // namespace
}  // namespace starling
