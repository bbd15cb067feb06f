// User events that gossip missed are detected by a gap in Lamport times and then requested.
#include "core/event_gossip/event_repair.h"

#include <gtest/gtest.h>

#include "tests/support/node_helpers.h"
#include "tests/support/stream_helpers.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

EngineOptions calm_options(std::string name, std::uint8_t host) {
  EngineOptions options = LoneNode::options_named(std::move(name));
  options.advertise.address = IpAddress::v4(127, 0, 0, host);
  options.swim.probe_interval = Duration::zero();
  // The first periodic push/pull is due after this time at the earliest.
  options.swim.push_pull_interval = 32s;
  return options;
}

UserEvent event_at(std::uint64_t time) {
  return {.time = LamportTime{time}, .name = "deploy", .payload = as_bytes("x")};
}

class EventRepairs : public testing::Test {
 protected:
  EventRepairs() : node_(calm_options("me", 1)) {
    node_.receive_message(Peer{.name = "a", .host = 2}.alive(1));
    node_.receive_message(Peer{.name = "b", .host = 3}.alive(1));
  }
  void receive_event(std::uint64_t time) { node_.receive(user_datagram(event_at(time))); }
  // Advances time and returns the number of streams dialed. The peers do not respond.
  std::size_t dials_within(Duration duration) {
    node_.advance(duration);
    std::size_t asked = 0;
    for (const StreamOp& op : node_.take_stream_ops()) {
      asked += op.kind == StreamOp::Kind::connect;
    }
    return asked;
  }
  std::uint64_t repairs() { return node_.stats().counters.repair_syncs; }

  LoneNode node_;
};

TEST_F(EventRepairs, RequestsNothingWithoutGap) {
  for (std::uint64_t time = 1; time < 20; ++time) receive_event(time);
  EXPECT_EQ(dials_within(20s), 0u);
}

TEST_F(EventRepairs, WaitsForReorderedEvent) {
  receive_event(1);
  receive_event(3);
  EXPECT_EQ(dials_within(1s), 0u) << "gossip may still deliver the event";
  receive_event(2);
  EXPECT_EQ(dials_within(20s), 0u);
  EXPECT_EQ(repairs(), 0u);
}

TEST_F(EventRepairs, RequestsMissedEventAfterGossipTime) {
  receive_event(1);
  receive_event(3);
  // 2 * 4 * 200 ms of gossip.
  EXPECT_EQ(dials_within(1'500ms), 0u);
  EXPECT_EQ(dials_within(200ms), 1u);
  receive_event(2);
  EXPECT_EQ(dials_within(20s), 0u);
}

TEST_F(EventRepairs, AbandonsUnusedTimeAndDetectsNextGap) {
  receive_event(1);
  receive_event(3);
  node_.advance(1'700ms);
  // One attempt every push_pull_interval / 8.
  EXPECT_EQ(dials_within(25s), 4u) << "includes the first attempt";
  EXPECT_EQ(repairs(), 4u);
  receive_event(4);
  node_.advance(4s);
  EXPECT_EQ(repairs(), 4u);
  receive_event(6);
  node_.advance(2s);
  EXPECT_EQ(repairs(), 5u);
}

TEST_F(EventRepairs, HandlesSecondGapAfterFirst) {
  receive_event(1);
  receive_event(3);
  node_.advance(1s);
  receive_event(5);
  receive_event(2);
  node_.advance(700ms);
  EXPECT_EQ(repairs(), 0u) << "the first gap is filled and the second is not due yet";
  node_.advance(1'700ms);
  EXPECT_EQ(repairs(), 1u);
}

TEST_F(EventRepairs, IgnoresTimesBeforeJoin) {
  EngineOptions options = calm_options("me", 1);
  options.serf.event_minimum = LamportTime{90};
  LoneNode node(options);
  node.receive_message(Peer{.name = "a", .host = 2}.alive(1));
  node.receive(user_datagram(event_at(90)));
  node.advance(20s);
  EXPECT_EQ(node.stats().counters.repair_syncs, 0u);
  node.receive(user_datagram(event_at(92)));
  node.advance(2s);
  EXPECT_EQ(node.stats().counters.repair_syncs, 1u);
}

TEST_F(EventRepairs, ClockJumpCausesBoundedRepairs) {
  receive_event(1);
  receive_event(std::uint64_t{1} << 32);
  node_.advance(60s);
  EXPECT_LE(repairs(), 8u);
}

TEST(EventRepairOfTwo, DeliversRepairedEventOnce) {
  LoneNode requester(calm_options("asker", 2)), holder(calm_options("holder", 3));
  requester.receive_message(Peer{.name = "holder", .host = 3}.alive(1));
  holder.receive_message(Peer{.name = "asker", .host = 2}.alive(1));
  for (const std::uint64_t time : {1u, 2u, 3u, 4u}) {
    holder.receive(user_datagram(event_at(time)));
    if (time != 2) requester.receive(user_datagram(event_at(time)));
  }
  holder.take_stream_ops();
  requester.advance(1'700ms);
  requester.take_events();
  exchange(requester, holder);
  std::vector<std::uint64_t> times;
  for (const CapturedEvent& kept : requester.take_events()) {
    if (kept.is<events::User>()) times.push_back(to_number(kept.time()));
  }
  EXPECT_EQ(times, std::vector<std::uint64_t>{2});
  EXPECT_EQ(requester.stats().counters.user_events_duplicate, 3u);
  requester.advance(10s);
  EXPECT_EQ(requester.stats().counters.repair_syncs, 1u);
}

}  // namespace
}  // namespace starling::test
