#include "order/stamper.h"

#include <gtest/gtest.h>

#include "tests/order/order_world.h"

namespace starling::order {
namespace {

struct NullReader : HoldbackQueue::Reader {
  void on_event(const OrderedEvent&) override {}
  void on_gap(const Gap&) override {}
};

TEST(Stamper, ChainsTheEventsOfEachTopicAndOrder) {
  NullReader null_reader;
  const HoldbackQueue holdback({}, null_reader);
  Stamper stamper("a", 3);
  const Hlc now{1'000'000};
  const auto first = stamper.stamp(Order::fifo, "web", now, holdback);
  const auto other = stamper.stamp(Order::fifo, "db", now, holdback);
  const auto second = stamper.stamp(Order::fifo, "web", now, holdback);
  ASSERT_TRUE(first && other && second);
  EXPECT_EQ(first->hlc, now);
  EXPECT_EQ(first->before, Hlc{});
  EXPECT_EQ(first->first, first->hlc);
  EXPECT_EQ(second->before, first->hlc);
  EXPECT_EQ(second->first, first->hlc);
  EXPECT_GT(second->hlc, other->hlc);
  EXPECT_NE(chain_of(*first), chain_of(*other));
  EXPECT_EQ(stamper.stamp(Order::causal, "web", now, holdback)->before, Hlc{});
}

TEST(Stamper, RollsBackUnsentEvent) {
  NullReader null_reader;
  const HoldbackQueue holdback({}, null_reader);
  Stamper stamper("a", 3);
  const auto next = [&] { return *stamper.stamp(Order::fifo, "web", Hlc{1'000}, holdback); };
  const Stamp never = next();
  stamper.take_back(Order::fifo, "web", never.hlc);
  const Stamp first = next();
  EXPECT_EQ(first.before, Hlc{});
  EXPECT_EQ(first.first, first.hlc);
  const Stamp second = next();
  stamper.take_back(Order::fifo, "web", second.hlc);
  EXPECT_EQ(next().before, first.hlc);
  stamper.take_back(Order::fifo, "web", first.hlc);
  EXPECT_GT(next().before, first.hlc) << "other events have followed it";
  stamper.take_back(Order::fifo, "db", first.hlc);
}

TEST(Stamper, FallbackEventKeepsItsTimestamp) {
  NullReader null_reader;
  const HoldbackQueue holdback({}, null_reader);
  Stamper stamper("a", 3);
  const Hlc first = stamper.next_hlc("web", Hlc{1'000}, holdback);
  const Hlc second = stamper.next_hlc("web", Hlc{1'000}, holdback);
  const Stamp one = stamper.unordered("web", first);
  const Stamp two = stamper.unordered("web", second);
  EXPECT_EQ(one.hlc, first);
  EXPECT_EQ(two.before, first);
  EXPECT_EQ(two.first, first);
  const Stamp usual = *stamper.stamp(Order::fifo, "web", Hlc{1'000}, holdback);
  EXPECT_EQ(usual.before, Hlc{}) << "fallback events use a separate chain";
}

TEST(Stamper, RejectsOverlongTopic) {
  NullReader null_reader;
  const HoldbackQueue holdback({}, null_reader);
  Stamper stamper("a", 3);
  const std::string topic(topic_bytes_max + 1, 't');
  EXPECT_EQ(stamper.stamp(Order::fifo, topic, Hlc{5}, holdback).error(),
            "topic must be at most 64 bytes");
}

TEST(Stamper, NamesOnlyTheCausalFrontier) {
  OrderWorld world(1, {.slow = 0, .skew_us = 0});
  for (int i = 0; i < 70; ++i) world.add_member();
  const auto seconds = [](int count) { return std::chrono::seconds(count); };
  world.publish(0, Order::causal, "web");
  world.run(seconds(1));
  world.publish(1, Order::causal, "web");
  world.run(seconds(1));
  EXPECT_EQ(world.member(2).holdback.frontier("web", Hlc{}).size(), 1u)
      << "the second covers the first";
  for (std::size_t i = 2; i < 70; ++i) world.publish(i, Order::causal, "web");
  world.run(seconds(1));
  const std::size_t sent = world.sent().size();
  world.publish(0, Order::causal, "web");
  EXPECT_EQ(world.sent().size(), sent) << "68 events at once are more than a stamp can name";
  world.run(seconds(60));
  world.publish(0, Order::causal, "web");
  EXPECT_EQ(world.sent().size(), sent + 1) << "old dependencies no longer block publishing";
}

// Otherwise, after a long partition, an effect could be delivered before its cause without a gap.
TEST(Stamper, NamesOldDependencies) {
  OrderWorld world(1, {.slow = 0, .skew_us = 0});
  for (int i = 0; i < 2; ++i) world.add_member();
  world.publish(0, Order::causal, "web");
  world.run(std::chrono::seconds(1));
  const HoldbackQueue& holdback = world.member(1).holdback;
  const Hlc an_hour_later{to_number(holdback.greatest("web")) + 3'600'000'000};
  EXPECT_EQ(Stamper("b", 3).stamp(Order::causal, "web", an_hour_later, holdback)->named_count, 1u);
}

}  // namespace
}  // namespace starling::order
