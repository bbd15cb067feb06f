// Tests that user events and queries reach the application in the order they were sent.
#include "core/event_gossip/lamport_order.h"

#include <gtest/gtest.h>

#include "tests/support/node_helpers.h"
#include "tests/support/sharded_node.h"
#include "tests/support/stream_helpers.h"
#include "wire/compound.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;
using Times = std::vector<std::uint64_t>;

UserEvent ordered_event(std::uint64_t time) {
  return {.time = LamportTime{time}, .name = "step", .payload = as_bytes("x")};
}

// Builds a compound datagram with one message per time, in the given order.
template <class MakeMessage>
ByteVector datagram_for(const Times& times, MakeMessage&& make) {
  std::array<std::byte, 8192> buffer;
  CompoundBuilder builder(buffer);
  for (const std::uint64_t time : times) builder.add(make(time));
  return to_vector(builder.finish());
}

ByteVector events_datagram(const Times& times) {
  return datagram_for(times, [](std::uint64_t time) { return user_datagram(ordered_event(time)); });
}

ByteVector queries_datagram(const Times& times) {
  return datagram_for(times, [](std::uint64_t time) {
    std::array<std::byte, 1024> buffer;
    Writer out(buffer);
    out.u8(static_cast<std::uint8_t>(MessageType::user));
    const IpAddress originator = IpAddress::v4(127, 0, 0, 2);
    encode(Query{.time = LamportTime{time},
                 .id = static_cast<std::uint32_t>(time) + 70,
                 .address = originator.bytes(),
                 .port = 7946,
                 .source_node = "a",
                 .timeout_ns = 1'000'000'000,
                 .name = "load"},
           out, SignedStyle::unsigned_form);
    return to_vector(out.written());
  });
}

template <class Kind = events::User, class Node>
Times delivered_times(Node& node) {
  Times times;
  for (const CapturedEvent& kept : node.take_events()) {
    if (kept.is<Kind>()) times.push_back(to_number(kept.time()));
  }
  return times;
}

class EventsInOrder : public testing::Test {
 protected:
  EventsInOrder() : node_(quiet_node()) {
    node_.receive_message(Peer{.name = "a", .host = 2}.alive(1));
    node_.take_events();
  }
  void receive_events(const Times& times) { node_.receive(events_datagram(times)); }
  LoneNode node_;
};

TEST_F(EventsInOrder, EventsOfOnePacketAreDeliveredOldestFirst) {
  receive_events({5, 4, 3, 2, 1});
  EXPECT_EQ(delivered_times(node_), (Times{1, 2, 3, 4, 5}));
}

TEST_F(EventsInOrder, EventsAfterGapWaitUntilItIsFilled) {
  receive_events({1});
  receive_events({4, 3});
  EXPECT_EQ(delivered_times(node_), Times{1});
  node_.advance(200ms);
  receive_events({2});
  EXPECT_EQ(delivered_times(node_), (Times{2, 3, 4}));
  receive_events({5});
  EXPECT_EQ(delivered_times(node_), Times{5}) << "delivered immediately if there is no gap";
}

TEST_F(EventsInOrder, GapTimesOutAfterTwoGossipIntervals) {
  receive_events({1});
  receive_events({3});
  node_.advance(300ms);
  receive_events({5});
  EXPECT_EQ(delivered_times(node_), Times{1});
  node_.advance(101ms);
  EXPECT_EQ(delivered_times(node_), Times{3}) << "two gossip intervals";
  node_.advance(400ms);
  EXPECT_EQ(delivered_times(node_), Times{5});
  receive_events({2});
  EXPECT_EQ(delivered_times(node_), Times{2}) << "delivered out of order, but not lost";
  receive_events({6});
  EXPECT_EQ(delivered_times(node_), Times{6});
}

TEST_F(EventsInOrder, HeldBackEventsAreGossipedImmediately) {
  receive_events({3});
  EXPECT_TRUE(delivered_times(node_).empty());
  EXPECT_FALSE(gossiped(node_, SerfType::user_event, 200ms).empty());
}

TEST_F(EventsInOrder, NoEventIsLostWhenClockJumpsPastBuffer) {
  receive_events({1});
  receive_events({3});
  receive_events({3 + 512});
  constexpr std::uint64_t jump = std::uint64_t{1} << 32;  // the largest accepted jump
  receive_events({jump});
  receive_events({UINT64_MAX});
  node_.advance(2s);
  EXPECT_EQ(delivered_times(node_), (Times{1, 3, 515, jump}));
}

TEST_F(EventsInOrder, LocalEventsAreDeliveredImmediately) {
  for (int i = 0; i < 3; ++i) {
    node_.command({.what = commands::UserEvent{.name = "own", .payload = as_bytes("x")}});
  }
  EXPECT_EQ(delivered_times(node_), (Times{1, 2, 3}));
}

TEST_F(EventsInOrder, QueriesOfOnePacketAreDeliveredOldestFirst) {
  node_.receive(queries_datagram({3, 2, 1}));
  EXPECT_EQ(delivered_times<events::Query>(node_), (Times{1, 2, 3}));
  node_.receive(queries_datagram({7, 6}));
  EXPECT_EQ(delivered_times<events::Query>(node_), (Times{6, 7}))
      << "queries do not wait for 4 and 5";
}

TEST(ShardedEventsInOrder, OrderIsKeptAcrossReceivingShards) {
  ShardedNode node(LoneNode::options_named("me"), 2);
  node.receive(1, events_datagram({3, 2, 1}));
  node.receive(0, events_datagram({5, 4}));
  EXPECT_EQ(delivered_times(node), (Times{1, 2, 3, 4, 5}));
  node.receive(1, queries_datagram({3, 2, 1}));
  EXPECT_EQ(delivered_times<events::Query>(node), (Times{1, 2, 3}));
}

TEST(EventsAtStart, EventInTheFirstPollIsNotHeldBack) {
  LoneNode node(quiet_node());
  node.receive(events_datagram({1}));
  EXPECT_EQ(delivered_times(node), Times{1});
}

}  // namespace
}  // namespace starling::test
