#include "node/order/holdback_queue.h"

#include "tests/node/order/order_cluster.h"

namespace starling::order {
namespace {

class Holdback : public OrderCluster {
 protected:
  // The effect reaches `c` before its cause.
  void publish_cause_and_effect() {
    c.holds = {a.number};
    a.publish({.name = "cause"});
    run(10ms);
    b.publish({.order = Order::causal, .name = "effect"});
    b.publish({.name = "next"});
    run(10ms);
  }
  Node &a = add(), &b = add(), &c = add();
};

TEST_F(Holdback, CausalEventAndItsSendersLaterEventsWaitForTheCause) {
  run(3s);
  publish_cause_and_effect();
  run(10s);
  EXPECT_EQ(c.status().held_back, 2u);
  c.holds = {};
  run(1ms);
  EXPECT_EQ(c.got.names, (Texts{"cause", "effect", "next"}));
}

TEST_F(Holdback, EventThatStaysInACellIsNoDependency) {
  run(3s);
  b.peers_are_cell_only = true;
  publish_cause_and_effect();
  EXPECT_EQ(c.got.names, (Texts{"effect", "next"}));
}

TEST_F(Holdback, MissingCauseYieldsAGapAndIsLateIfItArrives) {
  run(3s);
  publish_cause_and_effect();
  run(30s);
  c.holds = {};
  run(1ms);
  ASSERT_EQ(c.got.names, (Texts{"gap", "effect", "next", "cause"}));
  EXPECT_TRUE(c.got.all[3].late);
}

TEST_F(Holdback, NewMemberDoesNotWaitForACauseFromBeforeItsJoin) {
  a.publish({.name = "cause"});
  run(1s);
  Node& late = add();
  b.publish({.order = Order::causal, .name = "effect"});
  run(10ms);
  EXPECT_EQ(late.got.names, Texts{"effect"});
}

TEST_F(Holdback, NewMemberDoesNotWaitForAnOldCauseThatItsSenderHasReceivedLate) {
  b.holds = {a.number};
  a.publish({.name = "cause"});
  run(10s);
  Node& late = add();
  run(10s);
  b.holds = {};
  run(10ms);
  b.publish({.order = Order::causal, .name = "effect"});
  run(10ms);
  EXPECT_EQ(late.got.names, Texts{"effect"});
}

TEST_F(Holdback, MemberThatCatchesUpDoesNotWaitForACauseFromBeforeItsJoin) {
  a.publish({.name = "cause"});
  run(10s);
  Node& late = add();
  late.holds = {b.number};
  b.publish({.order = Order::causal, .name = "effect"});
  run(1min);
  late.holds = {};
  run(10ms);
  EXPECT_EQ(late.got.names, Texts{"effect"});
}

TEST_F(Holdback, ReplayedCauseOfASkippedEventIsLate) {
  Node& d = add();
  run(3s);
  c.holds = {a.number, b.number, d.number};
  for (const auto& [node, name] :
       {std::pair(&a, "first"), std::pair(&b, "cause"), std::pair(&d, "effect")}) {
    node->publish({.order = Order::causal, .name = name});
    run(10ms);
  }
  Node& restarted = add();
  restarted.inbox = c.inbox;
  restarted.holds = {a.number, b.number};
  run(10ms);
  restarted.holds = {};
  run(10ms);
  ASSERT_EQ(restarted.got.names, (Texts{"effect", "first", "cause"}));
  EXPECT_TRUE(restarted.got.all[1].late && restarted.got.all[2].late);
}

TEST_F(Holdback, NewMemberWaitsForACauseThatItHolds) {
  Node& d = add();
  c.holds = {a.number, b.number};
  for (const auto& [node, name] :
       {std::pair(&a, "first"), std::pair(&b, "cause"), std::pair(&d, "effect")}) {
    run(10ms);
    node->publish({.order = Order::causal, .name = name});
  }
  run(1s);
  c.holds = {a.number};
  run(3s);
  EXPECT_EQ(c.got.names, (Texts{"cause", "effect"}));
}

TEST_F(Holdback, EndOfAWaitKeepsTheOrderOfTheHeldEvents) {
  Node& d = add();
  run(3s);
  for (const bool stops : {false, true}) {
    c.holds = {a.number, b.number, d.number};
    for (const auto& [node, name] :
         {std::pair(&a, "first"), std::pair(&d, "cause"), std::pair(&b, "effect")}) {
      node->publish({.order = Order::causal, .name = name});
      run(10ms);
    }
    c.got = {};
    c.holds = {a.number};
    run(10ms);
    if (stops) c.ordering->release_held();
    c.request_poll();
    run(stops ? 10ms : 31'000ms);
    EXPECT_EQ(c.got.names, (Texts{"gap", "cause", "effect"}));
  }
}

TEST_F(Holdback, CauseIsLateIfAnEarlierRunHasReleasedItsEffect) {
  run(3s);
  publish_cause_and_effect();
  c.ordering->release_held();
  c.request_poll();
  run(10ms);
  ASSERT_EQ(c.got.names, (Texts{"gap", "effect", "next"}));
  Node& restarted = add(nullptr, {.resumed = c.ordering->take_changes()});
  restarted.inbox = c.inbox;
  run(10ms);
  ASSERT_EQ(restarted.got.names, Texts{"cause"});
  EXPECT_TRUE(restarted.got.all[0].late);
}

TEST_F(Holdback, CauseThatACrashedSenderHasForgottenIsLate) {
  for (const bool trails : {true, false}) {
    c.holds = {a.number};
    a.publish({.name = "cause"});
    run(10ms);
    add(nullptr, {.resumed = SavedOrder{.trails = trails}}).publish({.order = Order::causal});
    run(10ms);
    c.holds = {};
    run(10ms);
    ASSERT_EQ(c.got.names.back(), "cause");
    EXPECT_EQ(c.got.all.back().late, trails);
  }
}

TEST_F(Holdback, TimeOrderSortsWithinTheDelayAndMarksLaterArrivals) {
  c.holds = {a.number};
  b.holds = {a.number};
  a.publish({.order = Order::time, .name = "1"});
  run(10ms);
  b.publish({.order = Order::time, .name = "2"});
  run(1s);
  b.holds = {};
  run(1s);
  c.holds = {};
  run(2s);
  EXPECT_EQ(b.got.names, (Texts{"1", "2"}));
  ASSERT_EQ(c.got.names, (Texts{"2", "1"}));
  EXPECT_TRUE(c.got.all[1].late && !c.got.all[0].late && !b.got.all[0].late);
}

TEST_F(Holdback, CorrectedClockLeavesNoTraceInTimeOrder) {
  a.clock_error = b.clock_error = 8h;
  a.publish({.order = Order::time, .name = "fast"});
  run(2s);
  a.clock_error = b.clock_error = {};
  for (Node* const sender : {&a, &b, &a}) {
    sender->publish({.order = Order::time, .name = sender->name});
    run(10ms);
  }
  run(2s);
  EXPECT_EQ(b.got.names, (Texts{"fast", a.name, b.name, a.name}));
  EXPECT_EQ(std::ranges::count(b.got.all, true, &Delivery::late), 0);
}

TEST_F(Holdback, TimestampFollowsAReceivedOneUnlessThatIsFarAhead) {
  for (const Duration error : {5s, 3600s}) {
    a.clock_error = error;
    const auto first = a.publish({.order = Order::time});
    run(10ms);
    const auto second = b.publish({.order = Order::time});
    run(10ms);
    EXPECT_EQ(second->timestamp > first->timestamp, error == 5s);
  }
}

TEST_F(Holdback, CauseOfALostEventIsLateAfterItsIndirectEffect) {
  Node& d = add();
  run(3s);
  d.holds = {a.number};
  a.publish({.name = "cause"});
  run(10ms);
  d.drops_broadcasts = true;
  b.publish({.order = Order::causal, .name = "lost"});
  d.drops_broadcasts = false;
  d.ordering->on_gap(time, {.count = 1, .sender = b.number + 1u});
  run(10ms);
  c.publish({.order = Order::causal, .name = "effect"});
  b.publish({.name = "next"});
  run(10ms);
  a.publish({.name = "later"});
  d.holds = {};
  run(10ms);
  ASSERT_EQ(d.got.names, (Texts{"gap", "next", "effect", "cause", "later"}));
  EXPECT_TRUE(d.got.all[3].late);
  EXPECT_EQ(std::ranges::count(d.got.all, true, &Delivery::late), 1);
}

TEST_F(Holdback, EffectsDoNotWaitForCausesThatAGapAtTheEndOfALogCovers) {
  run(3s);
  for (int i = 0; i < 3; ++i) publish_cause_and_effect();
  c.ordering->on_gap(time, {.count = 2, .sender = to_number(hash_name(a.name))});
  run(10ms);
  EXPECT_EQ(c.got.names, (Texts{"gap", "effect", "next", "effect", "next"}));
}

TEST_F(Holdback, GapForAnySenderReachesTheConsumersWithoutACount) {
  c.ordering->on_gap(time, {.count = 1, .sender = events::Gap::any_sender, .name = "*"});
  run(10ms);
  ASSERT_EQ(c.got.names, Texts{"gap"});
  EXPECT_EQ(c.got.all[0].missed, 0u);
}

}  // namespace
}  // namespace starling::order
