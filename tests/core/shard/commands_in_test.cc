// Tests commands and their completion events.
#include <gtest/gtest.h>

#include <set>

#include "tests/support/hand_node.h"
#include "tests/support/lone_node.h"
#include "tests/support/node_helpers.h"
#include "tests/support/peer_messages.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

TEST(SerfTags, SetMetaBroadcastsHigherIncarnation) {
  LoneNode node = quiet_node();
  node.receive_message(Peer{.name = "a"}.alive(1));
  node.advance(2s);
  node.take_packets();
  node.take_events();
  node.command({.request_id = 3, .what = commands::SetMeta{.meta = as_bytes("meta")}});
  EXPECT_EQ(member_changes(node, "me"), (std::vector<std::string>{"member-update"}));
  node.advance(5s);
  std::uint32_t incarnation = 0;
  for (const ByteVector& message : node.take_messages(MessageType::alive)) {
    Scratch scratch;
    const auto alive = decode_alive(body_of(message), scratch);
    if (alive->node != "me") continue;
    incarnation = to_number(alive->incarnation);
    EXPECT_EQ(as_text(alive->meta), "meta");
  }
  EXPECT_EQ(incarnation, 2u);
  EXPECT_EQ(finished(node), (std::vector<Done>{{3, CommandResult::ok, ""}}));
}

struct DeliveredEvent {
  LamportTime time;
  std::string payload, stamp;
};
std::vector<DeliveredEvent> delivered_user_events(LoneNode& node) {
  std::vector<DeliveredEvent> delivered;
  for (const CapturedEvent& kept : node.take_events()) {
    const auto* const event = kept.as<events::User>();
    if (event == nullptr) continue;
    delivered.push_back(
        {event->time, std::string(as_text(event->payload)), std::string(as_text(event->stamp))});
  }
  return delivered;
}
void send_ordered(LoneNode& node, std::string_view payload, std::string_view stamp) {
  node.command({.request_id = 4,
                .what = commands::UserEvent{
                    .name = "deploy", .payload = as_bytes(payload), .stamp = as_bytes(stamp)}});
}

TEST(OrderedEvents, KeepStampsAndShareLamportTime) {
  LoneNode node = quiet_node();
  node.advance(1s);
  send_ordered(node, "1", "a");
  send_ordered(node, "2", "b");
  send_ordered(node, "1", "c");  // identical events with the same time would be deduplicated
  std::vector<DeliveredEvent> delivered = delivered_user_events(node);
  ASSERT_EQ(delivered.size(), 3u);
  EXPECT_EQ(delivered[0].stamp + delivered[1].stamp + delivered[2].stamp, "abc");
  EXPECT_EQ(delivered[0].time, delivered[1].time);
  EXPECT_LT(delivered[1].time, delivered[2].time);
  node.advance(1s);
  send_ordered(node, "3", "d");
  delivered = delivered_user_events(node);
  ASSERT_EQ(delivered.size(), 1u);
  EXPECT_EQ(to_number(delivered[0].time), 3u);
}

TEST(OrderedEvents, MustFitIntoAPacket) {
  LoneNode node = quiet_node();
  send_ordered(node, std::string(400, 'x'), std::string(950, 'y'));
  const std::vector<Done> done = finished(node);
  ASSERT_EQ(done.size(), 1u);
  EXPECT_EQ(done[0].result, CommandResult::too_large);
  EXPECT_EQ(done[0].text, "an ordered event must fit into a packet");
}

// Member events fill the event ring, and the application drains it late.
TEST(Completions, AreNotLostWhileEventRingIsFull) {
  EngineOptions options = LoneNode::options_named("me");
  options.capacity.members_max = 2'000;
  options.capacity.event_ring_bytes = 64u << 10;
  options.swim.probe_interval = Duration::zero();
  options.traces = 0;
  HandNode node(options);
  for (std::uint32_t i = 0; i < 1'500; ++i) {
    const std::string name = "worker-" + std::to_string(i);
    node.receive(0, datagram_of(Peer{.name = name}.alive(1)));
  }
  std::uint64_t request_id = 0;
  std::uint64_t stats = 0, ends = 0;
  for (int round = 0; round < 10; ++round) {
    for (const commands::Any& what : std::initializer_list<commands::Any>{
             commands::Stats{}, commands::Coordinate{.name = "worker-7"},
             commands::Explain{.name = "worker-7"}, commands::ForceLeave{.name = "worker-7"},
             commands::UserEvent{.name = "worker-7"},
             commands::Query{.name = "worker-7", .timeout = 1s}}) {
      stats += std::holds_alternative<commands::Stats>(what);
      ends += std::holds_alternative<commands::Query>(what);
      ASSERT_TRUE(node.command({.request_id = ++request_id, .what = what}));
    }
    node.poll_all();
  }
  for (int i = 0; i < 100; ++i) {
    node.drain();
    node.pass(100ms);
    node.poll_all();
  }
  std::set<std::uint64_t> answered;
  for (const CapturedEvent& kept : node.events()) {
    if (!kept.is<events::Done>() && !kept.is<events::Stats>()) continue;
    EXPECT_TRUE(answered.insert(kept.request_id()).second) << "request id " << kept.request_id();
  }
  EXPECT_EQ(answered.size(), request_id);
  EXPECT_EQ(node.count<events::Stats>(), stats);
  EXPECT_EQ(node.count<events::QueryDone>(), ends);
}

}  // namespace
}  // namespace starling::test
