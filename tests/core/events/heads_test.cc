#include "core/events/heads.h"

#include <gtest/gtest.h>

#include "core/swim/versions.h"
#include "tests/support/log_cluster.h"
#include "tests/support/peer_messages.h"

namespace starling {
namespace {

using namespace std::chrono_literals;
using test::LogCluster;

TEST(Heads, ComparisonRepairsEverySenderAfterAPartitionAndThenEnds) {
  for (const std::uint32_t shards : {1u, 3u}) {
    LogCluster cluster({.nodes = 20, .shards = shards});
    cluster.on_log_message = [](int from, int to, const LogMessage&) {
      return (from == 0) == (to == 0);
    };
    cluster.on_comparison = [](int from, int to, const auto&) { return (from == 0) == (to == 0); };
    for (int node = 0; node < 20; ++node) cluster.burst(node, 1, 600);
    cluster.run(2s);
    ASSERT_EQ(cluster.accounted(0), 1u);
    cluster.on_log_message = {};
    cluster.on_comparison = {};
    ASSERT_TRUE(cluster.run_until_delivered(20, 15s));
    cluster.run(1s);
    cluster.on_comparison = [](int, int, const ComparisonMessage& message) {
      EXPECT_TRUE(std::holds_alternative<SetProbe>(message.body));
      return true;
    };
    cluster.run(2s);
  }
}

TEST(Heads, NodeWithoutLogsSendsNoComparisonAfterItsSurvey) {
  LogCluster cluster;
  cluster.run(4s);
  cluster.on_comparison = [](int, int, const auto&) { return ADD_FAILURE(), true; };
  cluster.run(5s);
}

TEST(Heads, ComparisonFindsAQuietLogBesideHeadsThatChangeConstantly) {
  for (const std::uint32_t shards : {1u, 3u}) {
    LogCluster cluster({.nodes = 4, .shards = shards});
    bool requested = false;
    cluster.on_log_message = [&](int from, int to, const LogMessage& message) {
      const auto* const request = std::get_if<LogRequest>(&message);
      requested |= from == 0 && request && request->log.sender == LogCluster::sender_of(1);
      const auto* const data = std::get_if<LogData>(&message);
      return to != 0 || !data || data->log.sender != LogCluster::sender_of(1);
    };
    cluster.burst(1, 1, 600);
    for (int step = 0; step < 30'000 && !requested; ++step) {
      for (const int sender : {0, 2, 3}) cluster.burst(sender, 1, 600);
      cluster.run(100us);
    }
    EXPECT_TRUE(requested);
  }
}

// Returns the number of heads that node 1 is sent within `time`.
std::size_t heads_pulled(LogCluster& cluster, Duration time) {
  std::size_t heads = 0;
  cluster.on_comparison = [&](int, int to, const ComparisonMessage& message) {
    const auto* const step = std::get_if<PullStep>(&message.body);
    const auto* const page = step ? std::get_if<PageResponse>(&step->body) : nullptr;
    if (page && to == 1) heads += page->entries.size() / log_head_bytes;
    return true;
  };
  cluster.run(time);
  cluster.on_comparison = {};
  return heads;
}

TEST(Heads, EachDifferingHeadIsSentOnce) {
  LogCluster cluster({.nodes = 2, .shards = 2});
  for (std::uint64_t i = 1; i <= 60; ++i)
    cluster.receive(0, LogNotice{{{i * 0x9e37'79b9'7f4a'7c15, 1}, 1, {1, 1}, 3'600'000}}, 9);
  EXPECT_EQ(heads_pulled(cluster, 2s), 60u);
  EXPECT_EQ(heads_pulled(cluster, 20s), 0u);
}

TEST(Heads, ComparisonEndsIfALaterHeadClaimsToHaveExpired) {
  LogCluster cluster({.nodes = 2});
  cluster.receive(0, LogNotice{{{7, 1}, 1, {1, 1}, 3'600'000}}, 9);
  cluster.receive(1, LogNotice{{{7, 1}, 1, {2, 2}, UINT32_MAX - 1}}, 9);
  heads_pulled(cluster, 5s);
  EXPECT_EQ(heads_pulled(cluster, 20s), 0u);
}

TEST(Heads, ComparisonOfSimilarIdsEnds) {
  LogCluster cluster({.nodes = 2});
  for (std::uint32_t i = 1; i <= 200; ++i)
    cluster.receive(0, LogNotice{{{i, i}, 1, {1, 1}, 3'600'000}}, 9);
  EXPECT_EQ(heads_pulled(cluster, 5s), 200u);
  EXPECT_EQ(heads_pulled(cluster, 20s), 0u);
}

}  // namespace
}  // namespace starling
