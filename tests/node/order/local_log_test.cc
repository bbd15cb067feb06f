#include "node/order/local_log.h"

#include "tests/node/order/order_cluster.h"

namespace starling::order {
namespace {

using LocalEvents = OrderCluster;

TEST_F(LocalEvents, TentativeEventIsConfirmedAndItsDuplicateIsVoided) {
  Node &a = add(), &b = add();
  add_sequencer();
  TestReader& reader = b.subscribe({.optimistic = true});
  for (const char* name : {"a", "b"}) {
    a.publish({.order = Order::total, .name = name, .client_id = "k", .optimistic = true});
    run(50ms);
  }
  run(61s);
  ASSERT_EQ(reader.names, (Texts{"?a", "a", "?b", "!b"}));
  EXPECT_EQ(reader.all[1].tentative_id, reader.all[0].timestamp);
  EXPECT_EQ(b.got.names, Texts{"a"});
}

TEST_F(LocalEvents, TentativeEventOfACrashedPublisherIsVoidedAfterAMinute) {
  Node &a = add(), &b = add();
  TestReader& reader = b.subscribe({.optimistic = true});
  a.publish({.order = Order::total, .name = "a", .optimistic = true});
  crash(a);
  run(59s);
  EXPECT_EQ(reader.names, Texts{"?a"});
  run(2s);
  EXPECT_EQ(reader.names, (Texts{"?a", "!a"}));
}

TEST_F(LocalEvents, EventThatFellBackAndWasSequencedIsMarkedOrDeliveredOnce) {
  Node &a = add(), &b = add(), &leader = add_sequencer();
  leader.journal->stalled = true;
  b.holds = {a.number};
  a.publish({.order = Order::total, .name = "a", .timeout = 100ms, .fallback = true});
  run(200ms);
  leader.journal->stalled = false;
  run(100ms);
  b.holds = {};
  run(100ms);
  ASSERT_EQ(a.got.names, (Texts{"a", "a"}));
  EXPECT_TRUE(a.got.all[1].already_delivered);
  EXPECT_EQ(b.got.names, Texts{"a"});
}

TEST_F(LocalEvents, CursorResumesOnlyOnItsMemberAndWithinRetention) {
  Node &a = add(), &b = add(), &forgetful = add(nullptr, {.retention_bytes = 1});
  TestReader &on_a = a.subscribe({}), &on_forgetful = forgetful.subscribe({});
  a.publish({.name = "1"});
  run(10ms);
  const Cursor cursor = on_a.consumer->cursor(), old = on_forgetful.consumer->cursor();
  a.publish({.name = "2"});
  a.publish({.name = "3"});
  run(10ms);
  EXPECT_EQ(on_forgetful.names, (Texts{"1", "2", "3"}));
  EXPECT_EQ(a.subscribe({.after = cursor}).names, (Texts{"2", "3"}));
  EXPECT_EQ(b.subscribe({.after = cursor}).names, Texts{"gap"});
  EXPECT_EQ(forgetful.subscribe({.after = old}).names, (Texts{"gap", "3"}));
}

TEST_F(LocalEvents, ConfirmedEventIsNotVoidedForAConsumerThatResumesAfterIt) {
  Node& a = add();
  add_sequencer();
  TestReader& first = a.subscribe({.oldest = true, .name = "c", .optimistic = true});
  run(1s);
  a.publish({.name = "fifo"});
  a.publish({.order = Order::total, .name = "a", .optimistic = true});
  run(100ms);
  a.commit("c", first.consumer->cursor());
  run(100ms);
  TestReader& second = a.subscribe({.oldest = true, .name = "c", .optimistic = true});
  TestReader& unnamed = a.subscribe({.oldest = true, .optimistic = true});
  run(61s);
  EXPECT_EQ(second.names, Texts{});
  EXPECT_EQ(unnamed.names, (Texts{"fifo", "a"}));
}

TEST_F(LocalEvents, ConsumerThatReadsBeforeAnOverduePollGetsOneVoid) {
  Node &a = add(), &b = add();
  TestReader& reader = b.subscribe({.optimistic = true});
  a.publish({.order = Order::total, .name = "a", .optimistic = true});
  crash(a);
  run(1s);
  time += 61s;
  report(b, MemberStatus::alive, b);  // advances the member's time
  reader.read();
  run(1s);
  EXPECT_EQ(reader.names, (Texts{"?a", "!a"}));
}

TEST_F(LocalEvents, EventThatFellBackIsVoidedForAConsumerOfTotalOrderOnly) {
  Node &a = add(), &b = add();
  TestReader& reader = b.subscribe({.optimistic = true, .total_only = true});
  a.publish(
      {.order = Order::total, .name = "a", .timeout = 100ms, .fallback = true, .optimistic = true});
  run(61s);
  EXPECT_EQ(reader.names, (Texts{"?a", "!a"}));
}

using ResumedMember = OrderCluster;

TEST_F(ResumedMember, ConsumerGetsAGapForTheUnsequencedEventsOfAnEarlierRun) {
  Node& before = add();
  const Cursor cursor = before.subscribe({.topic = "t"}).consumer->cursor();
  before.publish({.topic = "t", .name = "missed"});
  run(10ms);
  Node& after = add(nullptr, {.resumed = before.ordering->take_changes()});
  EXPECT_EQ(after.subscribe({.topic = "t", .after = cursor}).names, Texts{"gap"});
  EXPECT_EQ(after.subscribe({.topic = "t", .name = "named"}).names, Texts{"gap"});
  EXPECT_EQ(after.subscribe({.topic = "t"}).names, Texts{});
  EXPECT_EQ(after.subscribe({.topic = "other", .after = cursor}).names, Texts{});
}

TEST_F(ResumedMember, ConsumerWithoutAPositionStartsAtItsFirstSubscription) {
  Node& leader = add_sequencer();
  for (const char* name : {"earlier", "later"}) {
    leader.total(name);
    run(10s);
  }
  TestReader& reader = add().subscribe({.after = Cursor(), .age = 15s});
  run(2s);
  EXPECT_EQ(reader.names, Texts{"later"});
}

}  // namespace
}  // namespace starling::order
