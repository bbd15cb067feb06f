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

TEST_F(Publishing, OutcomeCountsTheSerfMembersThatMissASequencedEvent) {
  Node &a = add(), &serf = add(), &leader = add_sequencer();
  serf.is_serf = true;
  report(serf, MemberStatus::alive);
  const std::string text(600, 'x');
  for (const std::uint64_t missed : {0u, 1u}) {
    leader.serf_members_missed = missed;
    const auto small = a.total("e");
    const auto large =
        a.publish({.order = Order::total, .payload = as_bytes(text), .starling_only = true});
    run(1s);
    EXPECT_TRUE(small->ok());
    EXPECT_EQ(small->serf_members_missed, missed);
    EXPECT_EQ(large->serf_members_missed, 1u);
  }
  leader.is_held_back = true;
  const auto held = a.total("e");
  run(600ms);
  EXPECT_TRUE(held->ok());
}

TEST_F(Publishing, EventWhoseRefusalWasLostDoesNotFollowItsSuccessor) {
  bool refuses = true;
  Node &a = add(), &leader = add_sequencer({.authorize = [&](auto&, Delivery&event) {
    return event.name == "second" && std::exchange(refuses, false) ? "refused" : "";
  }});
  a.total("first");
  run(1s);
  a.drops_messages = true;
  const auto second = a.total("second"), third = a.total("third");
  run(100ms);
  leader.ordering->on_revert();  // the new epoch ends the connection
  run(100ms);
  a.drops_messages = false;
  run(2s);
  EXPECT_TRUE(second->error.contains("publish the event again") && !second->uncertain);
  EXPECT_TRUE(third->ok());
  EXPECT_EQ(a.got.names, (Texts{"first", "third"}));
}

TEST_F(Publishing, RepeatedSubmissionRepeatsTheWarningAboutSerfMembers) {
  Node &a = add(), &serf = add(), &leader = add_sequencer();
  serf.is_serf = true;
  report(serf, MemberStatus::alive);
  for (const std::uint64_t missed : {1u, 1u, 0u, 0u}) {
    leader.serf_members_missed = missed;
    const auto outcome = a.publish({.order = Order::total, .client_id = std::to_string(missed)});
    run(1s);
    EXPECT_EQ(outcome->serf_members_missed, missed);
  }
}

TEST_F(Publishing, BorrowedPayloadIsReadInPartsAndKeepsItsPlace) {
  Node &a = add(), &leader = add_sequencer();
  a.total("first");
  run(1s);
  std::string text(1 << 20, 'a');
  const auto outcome = a.publish({.order = Order::total,
                                  .topic = "t",
                                  .name = "large",
                                  .payload = as_bytes(text),
                                  .borrowed = true});
  run(1ms);
  text.back() = 'b';
  run(1s);
  EXPECT_TRUE(outcome->ok() && leader.got.payload == text);
  loss_percent = 2;
  a.publish({.order = Order::total, .name = "next", .payload = as_bytes(text), .borrowed = true});
  a.total("last");
  run(5s);
  EXPECT_EQ(leader.got.names, (Texts{"first", "large", "next", "last"}));
}

TEST_F(Publishing, BorrowedPayloadThatExpiresInTransitFallsBackAndBlocksNoLaterEvent) {
  Node &a = add(), &leader = add_sequencer();
  a.total("first");
  run(1s);
  const std::string text(1 << 20, 'a');
  a.publish({.order = Order::total,
             .name = "large",
             .payload = as_bytes(text),
             .timeout = 3ms,
             .fallback = true,
             .borrowed = true});
  run(1s);
  EXPECT_TRUE(leader.got.payload == text);
  a.total("last");
  run(1s);
  EXPECT_EQ(leader.got.names, (Texts{"first", "large", "last"}));
}

TEST_F(Publishing, OutcomeOfABorrowedPayloadWaitsForItsTentativeCopy) {
  Node &a = add(), &leader = add_sequencer();
  a.is_held_back = true;
  const auto outcome = a.publish(
      {.order = Order::total, .payload = as_bytes("v"), .optimistic = true, .borrowed = true});
  run(1s);
  EXPECT_EQ(leader.got.payload, "v");
  EXPECT_FALSE(outcome->done);
  a.is_held_back = false;
  run(1ms);
  EXPECT_TRUE(outcome->ok() && outcome->position.counter == 1);
}

}  // namespace
}  // namespace starling::order
