#include "agent/status/health.h"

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

TEST(Health, StartupEndsAfterTenSecondsEvenIfJoinIsPending) {
  Health health(start);
  health.expect_peers(PeerSource::targets);
  health.started(start);
  health.shards_responded(start + 10s);
  EXPECT_EQ(health.startup_error(start + 10s), "");
  EXPECT_NE(health.readiness_error(start + 10s), "");
}

TEST(Health, ReadinessFollowsJoinStateAndPeerSource) {
  using enum member::JoinState;
  const auto ready = [](PeerSource source, std::vector<member::JoinState> states,
                        Duration age = {}) {
    Health health(start + age);
    health.expect_peers(source);
    health.started(start);
    health.joins_tried();
    for (const auto state : states) health.set_join(start + age, state, "cause");
    return health.readiness_error(start + age).empty();
  };
  for (const auto state : {alone, loading, unconfirmed, refused})
    EXPECT_FALSE(ready(PeerSource::targets, {state}));
  EXPECT_TRUE(ready(PeerSource::targets, {own_seed, unconfirmed}));
  EXPECT_FALSE(ready(PeerSource::none, {refused}));
  EXPECT_FALSE(ready(PeerSource::snapshot, {own_seed}, 1h));
  EXPECT_TRUE(ready(PeerSource::snapshot, {joined}));
  EXPECT_FALSE(ready(PeerSource::mdns, {}, 9s));
  EXPECT_TRUE(ready(PeerSource::mdns, {}, 10s));
}

TEST(Health, LimitMakesTableIncompleteButDoesNotDelayStartup) {
  Health health(start);
  health.started(start);
  health.joins_tried();
  health.set_limit_error("full");
  EXPECT_EQ(health.readiness_error(start), "full");
  EXPECT_EQ(health.table(start).incomplete, "full");
  EXPECT_EQ(health.startup_error(start), "");
}

}  // namespace
}  // namespace starling::agent
