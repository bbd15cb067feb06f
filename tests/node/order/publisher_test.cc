#include "node/order/publisher.h"

#include "tests/node/order/order_cluster.h"

namespace starling::order {
namespace {

using Publishing = OrderCluster;

TEST_F(Publishing, InvalidEventIsRefusedAtOnce) {
  Node &a = add(nullptr, {.verified_topics = {"safe"}}), &serf = add();
  serf.is_serf = true;
  report(serf, MemberStatus::alive);
  const std::string text(600, 'x');
  for (const Publication& event : {Publication{.order = Order::none},
                                   {.topic = text},
                                   {.payload = as_bytes(text)},
                                   {.client_id = "k"},
                                   {.topic = "safe"},
                                   {.order = Order::total, .client_id = text},
                                   {.order = Order::total, .topic = "safe", .optimistic = true},
                                   {.order = Order::total, .timeout = 2min, .optimistic = true}}) {
    EXPECT_FALSE(a.ordering->publish(a.now(), event, nullptr, 0));
  }
  a.publish({.payload = as_bytes(text), .starling_only = true});
}

TEST_F(Publishing, WithoutASequencerEventFailsOrFallsBackToFifo) {
  Node &a = add(), &b = add();
  const auto plain = a.total("plain");
  const auto fallback = a.publish({.order = Order::total, .name = "fallback", .fallback = true});
  run(5100ms);
  EXPECT_TRUE(plain->error.starts_with("no sequencer") && !plain->uncertain);
  EXPECT_TRUE(fallback->ok());
  EXPECT_EQ(fallback->order, Order::fifo);
  EXPECT_EQ(b.got.names, Texts{"fallback"});
}

TEST_F(Publishing, PendingEventsAreBoundedUntilTheJournalCatchesUp) {
  Node &a = add(), &leader = add_sequencer();
  leader.journal->stalled = true;
  const Buffer payload(64u << 10);
  std::size_t count = 0;
  for (; count < 100 && a.ordering->has_space(); ++count) {
    a.publish({.order = Order::total, .payload = payload});
  }
  run(1s);
  EXPECT_EQ(count, 64u);
  EXPECT_EQ(a.space_reports, 0);
  leader.journal->stalled = false;
  run(1s);
  EXPECT_EQ(a.space_reports, 1);
  EXPECT_EQ(a.got.names.size(), count);
  EXPECT_EQ(a.status().pending, 0u);
}

}  // namespace
}  // namespace starling::order
