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
    for (int node = 0; node < 20; ++node) cluster.burst(node, 1, 600);
    cluster.run(2s);
    ASSERT_EQ(cluster.accounted(0), 1u);
    cluster.on_log_message = {};
    ASSERT_TRUE(cluster.run_until_delivered(20, 15s));
    cluster.run(1s);
    cluster.on_log_message = [](int, int, const LogMessage& message) {
      const auto* const summary = std::get_if<LogSummary>(&message);
      EXPECT_TRUE(summary != nullptr && summary->stage == LogSummary::Stage::probe);
      return true;
    };
    cluster.run(2s);
  }
}

TEST(Heads, NodeWithoutLogsSendsNoComparison) {
  LogCluster cluster;
  cluster.on_log_message = [](int, int, const LogMessage&) { return ADD_FAILURE(), true; };
  cluster.run(5s);
}

TEST(Heads, HeadsAreSentOnlyToAPeerThatEchoesItsCookie) {
  LogCluster cluster;
  cluster.burst(0, 1);
  cluster.run(1ms);
  std::vector<LogMessage> responses;
  cluster.on_log_message = [&](int, int to, const LogMessage& message) {
    if (to == 9) responses.push_back(message);
    return true;
  };
  cluster.receive(1, LogSummary{.stage = LogSummary::Stage::last_buckets}, 9);
  cluster.receive(1, LogSummary{.stage = LogSummary::Stage::probe}, 9);
  cluster.run(1ms);
  ASSERT_EQ(responses.size(), 1u);
  const SyncCookie cookie = std::get<LogSummary>(responses[0]).cookie;
  cluster.receive(1, LogSummary{.stage = LogSummary::Stage::last_buckets, .echoed_cookie = cookie},
                  9);
  cluster.run(1ms);
  EXPECT_TRUE(std::holds_alternative<LogHeads>(responses.back()));
}

}  // namespace
}  // namespace starling
