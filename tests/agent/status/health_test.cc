#include "agent/status/health.h"

#include "tests/agent/node_fixture.h"

namespace starling::agent {
namespace {

using namespace std::chrono_literals;
constexpr Instant start{1000s};

TEST(Health, HealthyAndReadyOnlyWhileShardsRespond) {
  NodeFixture f("a");
  Health health(f.node, start);
  EXPECT_EQ(health.readiness_error(start), "starting");
  f.node.start();
  EXPECT_EQ(health.readiness_error(start + 5s), "");
  EXPECT_EQ(health.readiness_error(start + 6s), "a shard has not responded for 5 seconds");
  health.shards_responded(start + 7s);
  f.node.leave(node::Node::Patience{}, [](const Error&) {});
  EXPECT_EQ(health.readiness_error(start + 8s), "leaving the cluster");
  EXPECT_EQ(health.liveness_error(start + 8s), "");
}

TEST(Health, StartupEndsAfterTenSecondsEvenIfJoinIsPending) {
  NodeFixture f("a", [](Config& config) { config.retry_join = {"127.0.0.1:1"}; });
  Health health(f.node, start);
  f.node.start();
  health.shards_responded(start + 9s);
  EXPECT_FALSE(health.has_started(start + 9s));
  EXPECT_TRUE(health.has_started(start + 10s));
  EXPECT_NE(health.readiness_error(start + 10s), "");
}

}  // namespace
}  // namespace starling::agent
