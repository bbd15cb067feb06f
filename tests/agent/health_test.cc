#include "agent/health.h"

#include <gtest/gtest.h>

namespace starling::agent {
namespace {

using namespace std::chrono_literals;
constexpr Instant start{1000s};

TEST(Health, HealthyWhileShardsRespond) {
  Health health(start);
  EXPECT_EQ(health.liveness_error(start + 5s), "");
  EXPECT_EQ(health.liveness_error(start + 6s), "a shard has not responded for 5 seconds");
  health.shards_responded(start + 7s);
  EXPECT_EQ(health.liveness_error(start + 8s), "");
}

TEST(Health, ReadyAfterFirstJoinAttempts) {
  Health health(start);
  EXPECT_EQ(health.readiness_error(start), "starting");
  health.started(start);
  EXPECT_EQ(health.readiness_error(start), "joining the cluster");
  health.joins_tried();
  EXPECT_EQ(health.readiness_error(start), "");
  EXPECT_EQ(health.readiness_error(start + 6s), "a shard has not responded for 5 seconds");
  health.shards_responded(start + 6s);
  health.leaving();
  EXPECT_EQ(health.readiness_error(start + 6s), "leaving the cluster");
  EXPECT_EQ(health.liveness_error(start + 6s), "");
}

// When a whole cluster starts at once, its members could otherwise all wait for each other.
TEST(Health, ReadyAfterTenSecondsEvenIfJoinIsPending) {
  Health health(start);
  health.started(start);
  health.shards_responded(start + 10s);
  EXPECT_EQ(health.readiness_error(start + 10s), "");
}

}  // namespace
}  // namespace starling::agent
