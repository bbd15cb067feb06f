#include "order/outbox.h"

#include <gtest/gtest.h>

#include "tests/order/order_world.h"

namespace starling::order {
namespace {

struct Nobody : Inbox::Reader {
  void on_event(const OrderedEvent&) override {}
  void on_gap(const Gap&) override {}
};

TEST(Outbox, ChainsTheEventsOfEachTopicAndOrder) {
  Nobody nobody;
  const Inbox inbox({}, nobody);
  Outbox outbox("a", 3);
  const Mark now{1'000'000};
  const auto first = outbox.stamp(Order::fifo, "web", now, inbox);
  const auto other = outbox.stamp(Order::fifo, "db", now, inbox);
  const auto second = outbox.stamp(Order::fifo, "web", now, inbox);
  ASSERT_TRUE(first && other && second);
  EXPECT_EQ(first->mark, now);
  EXPECT_EQ(first->before, Mark{});
  EXPECT_EQ(first->first, first->mark);
  EXPECT_EQ(second->before, first->mark);
  EXPECT_EQ(second->first, first->mark);
  EXPECT_GT(second->mark, other->mark);
  EXPECT_NE(chain_of(*first), chain_of(*other));
  EXPECT_EQ(outbox.stamp(Order::causal, "web", now, inbox)->before, Mark{});
}

TEST(Outbox, ForgetsWhatWasNotSent) {
  Nobody nobody;
  const Inbox inbox({}, nobody);
  Outbox outbox("a", 3);
  const auto next = [&] { return *outbox.stamp(Order::fifo, "web", Mark{1'000}, inbox); };
  const Stamp never = next();
  outbox.take_back(Order::fifo, "web", never.mark);
  const Stamp first = next();
  EXPECT_EQ(first.before, Mark{});
  EXPECT_EQ(first.first, first.mark);
  const Stamp second = next();
  outbox.take_back(Order::fifo, "web", second.mark);
  EXPECT_EQ(next().before, first.mark);
  outbox.take_back(Order::fifo, "web", first.mark);
  EXPECT_GT(next().before, first.mark) << "others have followed it";
  outbox.take_back(Order::fifo, "db", first.mark);
}

TEST(Outbox, WhatNobodyOrdersKeepsItsMark) {
  Nobody nobody;
  const Inbox inbox({}, nobody);
  Outbox outbox("a", 3);
  const Mark first = outbox.mark("web", Mark{1'000}, inbox);
  const Mark second = outbox.mark("web", Mark{1'000}, inbox);
  const Stamp one = outbox.unordered("web", first);
  const Stamp two = outbox.unordered("web", second);
  EXPECT_EQ(one.mark, first);
  EXPECT_EQ(two.before, first);
  EXPECT_EQ(two.first, first);
  const Stamp usual = *outbox.stamp(Order::fifo, "web", Mark{1'000}, inbox);
  EXPECT_EQ(usual.before, Mark{}) << "its chain has no holes where events were ordered";
}

TEST(Outbox, RefusesWhatDoesNotFit) {
  Nobody nobody;
  const Inbox inbox({}, nobody);
  Outbox outbox("a", 3);
  const std::string topic(topic_bytes_max + 1, 't');
  EXPECT_EQ(outbox.stamp(Order::fifo, topic, Mark{5}, inbox).error(),
            "a topic has at most 64 bytes");
}

TEST(Outbox, NamesWhatItsMemberHasSeenAndNoMore) {
  OrderWorld world(1, {.slow = 0, .skew_us = 0});
  for (int i = 0; i < 70; ++i) world.add_member();
  const auto seconds = [](int count) { return std::chrono::seconds(count); };
  world.publish(0, Order::causal, "web");
  world.run(seconds(1));
  world.publish(1, Order::causal, "web");
  world.run(seconds(1));
  EXPECT_EQ(world.member(2).inbox.frontier("web", Mark{}).size(), 1u)
      << "the second covers the first";
  for (std::size_t i = 2; i < 70; ++i) world.publish(i, Order::causal, "web");
  world.run(seconds(1));
  const std::size_t sent = world.sent().size();
  world.publish(0, Order::causal, "web");
  EXPECT_EQ(world.sent().size(), sent) << "68 events at once are more than a stamp can name";
  world.run(seconds(60));
  world.publish(0, Order::causal, "web");
  EXPECT_EQ(world.sent().size(), sent + 1) << "nobody waits for them any longer";
}

// After a long partition the answer would come before its question, and nobody would be told.
TEST(Outbox, NamesWhatWasSeenLongAgo) {
  OrderWorld world(1, {.slow = 0, .skew_us = 0});
  for (int i = 0; i < 2; ++i) world.add_member();
  world.publish(0, Order::causal, "web");
  world.run(std::chrono::seconds(1));
  const Inbox& inbox = world.member(1).inbox;
  const Mark an_hour_later{to_number(inbox.greatest("web")) + 3'600'000'000};
  EXPECT_EQ(Outbox("b", 3).stamp(Order::causal, "web", an_hour_later, inbox)->named_count, 1u);
}

}  // namespace
}  // namespace starling::order
