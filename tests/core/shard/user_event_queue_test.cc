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

}  // namespace
}  // namespace starling
