#include "order/holdback_queue.h"

#include <gtest/gtest.h>

#include "tests/order/order_world.h"

namespace starling::order {
namespace {

using namespace std::chrono_literals;

constexpr std::array sender_orders{Order::fifo, Order::causal, Order::time};

// Expects that every event that could arrive was delivered.
void expect_complete(OrderWorld& world) {
  for (std::size_t i = 0; i < world.members(); ++i) {
    const OrderWorld::Member& member = world.member(i);
    for (std::size_t number = 0; number < world.sent().size(); ++number) {
      if (world.sent()[number].at < member.joined || member.never.contains(number)) continue;
      EXPECT_TRUE(member.has.contains(number)) << member.name << " lacks " << number;
    }
  }
}

void publish_for(OrderWorld& world, int events, Duration each) {
  for (int i = 0; i < events; ++i) {
    const auto from =
        static_cast<std::size_t>(world.between(0, static_cast<std::int64_t>(world.members()) - 1));
    const Order order = sender_orders[static_cast<std::size_t>(world.between(0, 2))];
    world.publish(from, order, world.chance(0.5) ? "web" : "db");
    world.run(std::chrono::duration_cast<Duration>(2 * world.share() * each));
  }
}

TEST(HoldbackQueue, KeepsEveryOrderUnderReordering) {
  for (std::uint64_t seed = 1; seed <= 60; ++seed) {
    SCOPED_TRACE(seed);
    OrderWorld world(seed, {});
    for (int i = 0; i < 5; ++i) world.add_member();
    world.run(20s);  // wait out the clock skew around the join time
    publish_for(world, 150, 30ms);
    world.run(10s);
    expect_complete(world);
    for (std::size_t i = 0; i < world.members(); ++i) EXPECT_EQ(world.member(i).gaps, 0u);
  }
}

TEST(HoldbackQueue, ReportsGapsForLostEvents) {
  std::uint64_t gaps = 0;
  for (std::uint64_t seed = 1; seed <= 60; ++seed) {
    SCOPED_TRACE(seed);
    OrderWorld world(seed, {.lost = 0.01});
    for (int i = 0; i < 4; ++i) world.add_member();
    world.run(20s);
    publish_for(world, 100, 100ms);
    world.run(60s);
    expect_complete(world);
    for (std::size_t i = 0; i < world.members(); ++i) gaps += world.member(i).gaps;
  }
  EXPECT_GT(gaps, 20u);
}

// Events from before joining delay a member only briefly.
TEST(HoldbackQueue, DoesNotWaitForEventsSentBeforeJoining) {
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    SCOPED_TRACE(seed);
    OrderWorld world(seed, {.slow = 0});
    for (int i = 0; i < 4; ++i) world.add_member();
    publish_for(world, 40, 50ms);
    const std::size_t newcomer = world.add_member();
    publish_for(world, 40, 50ms);
    world.run(HoldbackLimits{}.settle_time + 2s);
    expect_complete(world);
    EXPECT_EQ(world.member(newcomer).gaps, 0u);
  }
}

TEST(HoldbackQueue, IgnoresReplayedEvents) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    SCOPED_TRACE(seed);
    OrderWorld world(seed, {});
    for (int i = 0; i < 4; ++i) world.add_member();
    world.run(20s);
    publish_for(world, 200, 20ms);
    world.run(60s);
    std::vector<std::size_t> delivered;
    for (std::size_t i = 0; i < world.members(); ++i) {
      EXPECT_GT(world.member(i).delivered.size(), 100u);
      delivered.push_back(world.member(i).delivered.size() + world.member(i).gaps);
    }
    world.run(1h);
    world.play_back();
    world.run(60s);
    for (std::size_t i = 0; i < world.members(); ++i) {
      EXPECT_EQ(world.member(i).delivered.size() + world.member(i).gaps, delivered[i]);
    }
  }
}

TEST(HoldbackQueue, StaysWithinHeldBytesLimit) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    SCOPED_TRACE(seed);
    OrderWorld world(seed, {.slow = 0.3, .lost = 0.02}, {.held_bytes_max = 4'000});
    for (int i = 0; i < 4; ++i) world.add_member();
    world.run(20s);
    publish_for(world, 200, 2ms);
    world.run(60s);
    for (std::size_t i = 0; i < world.members(); ++i)
      EXPECT_EQ(world.member(i).holdback.held_bytes(), 0u);
  }
}

TEST(HoldbackQueue, EvictsIdleChainsWithoutGaps) {
  OrderWorld world(1, {.slow = 0}, {.chains_max = 8});
  for (int i = 0; i < 3; ++i) world.add_member();
  world.run(20s);
  for (int i = 0; i < 300; ++i) {
    world.publish(static_cast<std::size_t>(i % 3), Order::fifo, "t" + std::to_string(i % 20));
    world.run(400ms);
  }
  expect_complete(world);
  for (std::size_t i = 0; i < 3; ++i) EXPECT_EQ(world.member(i).gaps, 0u);
}

}  // namespace
}  // namespace starling::order
