#include "core/events/sender_logs.h"

#include <gtest/gtest.h>

#include "tests/support/log_cluster.h"

namespace starling {
namespace {

using namespace std::chrono_literals;
using test::LogCluster;

TEST(SenderLogs, SingleEventIsSentInThePollOfItsCommand) {
  LogCluster cluster;
  cluster.burst(0, 1);
  EXPECT_TRUE(cluster.run_until_delivered(1, 400us));
}

TEST(SenderLogs, BurstArrivesOnceAndInOrderOnAnyNumberOfShards) {
  for (const std::uint32_t shards : {1u, 4u}) {
    LogCluster cluster({.nodes = 12, .shards = shards});
    cluster.burst(0, 20'000);
    ASSERT_TRUE(cluster.run_until_delivered(20'000, 200ms));
    cluster.run(3s);
    for (int node = 0; node < 12; ++node) {
      EXPECT_EQ(cluster.delivered(node).size(), 20'000u);
      EXPECT_TRUE(cluster.is_in_order(node));
    }
  }
}

TEST(SenderLogs, LargestEventArrivesIntact) {
  LogCluster cluster;
  cluster.burst(0, 1, 16u << 20);
  cluster.burst(0, 1);
  ASSERT_TRUE(cluster.run_until_delivered(2, 1s));
  EXPECT_EQ(cluster.delivered(2).front().payload.size(), 16u << 20);
  EXPECT_TRUE(cluster.is_in_order(2));
}

TEST(SenderLogs, BurstWithoutLossSendsNoPacketTwice) {
  LogCluster cluster({.nodes = 2});
  cluster.burst(0, 20'000, 1'300);
  ASSERT_TRUE(cluster.run_until_delivered(20'000, 1s));
  EXPECT_EQ(cluster.counters(1).log_packets_duplicate, 0u);
}

TEST(SenderLogs, MessageInsideACompoundIsDropped) {
  LogCluster cluster;
  std::array<std::byte, 64> request;
  Writer out(request);
  encode_log_message(LogRequest{}, out);
  std::array<std::byte, 256> buffer;
  CompoundBuilder builder(buffer);
  builder.add(out.written());
  builder.add(out.written());
  cluster.receive(0, builder.finish(), 1);
  cluster.run(1ms);
  EXPECT_EQ(cluster.counters(0).messages_dropped, 2u);
}

TEST(SenderLogs, FinishWaitsForTheAcksAndRefusesFurtherEvents) {
  LogCluster cluster({.latency = 5ms});
  cluster.burst(0, 1, 1u << 20);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.completions(0).size() == 1; }, 100ms));
  ASSERT_EQ(cluster.accounted(1), 0u);
  cluster.command(0, commands::FinishEvents{});
  cluster.run(1ms);
  cluster.burst(0, 1);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.completions(0).size() == 3; }, 1s));
  EXPECT_EQ(cluster.completions(0)[1].result(), CommandResult::not_alive);
  EXPECT_EQ(cluster.completions(0)[2].result(), CommandResult::ok);
  EXPECT_EQ(cluster.accounted(1) + cluster.accounted(2), 2u);
}

}  // namespace
}  // namespace starling
