// Tests of user event deduplication and gossip (protocol/serf section 9).
#include "core/event_gossip/user_events.h"

#include <gtest/gtest.h>

#include "tests/support/lone_node.h"
#include "tests/support/node_helpers.h"
#include "tests/support/peer_messages.h"
#include "wire/serf_messages.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

TEST(SerfEvents, AreDeliveredAndRebroadcastOnce) {
  LoneNode node = quiet_node();
  node.receive_message(Peer{.name = "a"}.alive(1));
  node.take_packets();
  node.take_events();
  const ByteVector datagram =
      user_datagram(UserEvent{.time = LamportTime{1}, .name = "deploy", .payload = as_bytes("v1")});
  node.receive(datagram);
  node.receive(datagram);
  std::size_t delivered = 0;
  for (const CapturedEvent& kept : node.take_events()) {
    if (!kept.is<events::User>()) continue;
    ++delivered;
    EXPECT_EQ(kept.name(), "deploy");
    EXPECT_EQ(as_text(kept.payload()), "v1");
    EXPECT_EQ(to_number(kept.time()), 1u);
  }
  EXPECT_EQ(delivered, 1u);
  EXPECT_EQ(gossiped(node, SerfType::user_event, 5s).size(), 4u);
  EXPECT_EQ(node.stats().event_time, 2u);
  // The byte counters exclude memberlist's type byte, as in Serf.
  const Counters counted = node.stats().counters;
  EXPECT_EQ(counted.serf_messages_in, 2u);
  EXPECT_EQ(counted.serf_message_bytes_in, 2 * (datagram.size() - 1));
  EXPECT_EQ(counted.serf_messages_out, 4u);
  EXPECT_EQ(counted.serf_message_bytes_out, 4 * (datagram.size() - 1));
}

TEST(SerfEvents, LocalEventIsStampedDeliveredAndGossiped) {
  LoneNode node = quiet_node();
  node.receive_message(Peer{.name = "a"}.alive(1));
  node.take_packets();
  node.command(
      {.request_id = 5,
       .what = commands::UserEvent{.name = "deploy", .payload = as_bytes("v2"), .coalesce = true}});
  const std::vector<ByteVector> sent = gossiped(node, SerfType::user_event);
  ASSERT_FALSE(sent.empty());
  Scratch scratch;
  const auto event = decode_user_event(body_of(sent[0]), scratch);
  EXPECT_EQ(to_number(event->time), 1u);
  EXPECT_EQ(event->name, "deploy");
  EXPECT_TRUE(event->coalesce);
  EXPECT_EQ(finished(node), (std::vector<Done>{{5, CommandResult::ok, ""}}));
  EXPECT_EQ(node.stats().event_time, 2u);
}

TEST(SerfEvents, OversizedEventIsRejectedWithSerfErrorText) {
  LoneNode node = quiet_node();
  node.receive_message(Peer{.name = "serf"}.alive(1));
  node.command(
      {.request_id = 6,
       .what = commands::UserEvent{.name = "deploy", .payload = as_bytes(std::string(600, 'x'))}});
  EXPECT_EQ(
      finished(node),
      (std::vector<Done>{{6, CommandResult::too_large,
                          "user event exceeds configured limit of 512 bytes before encoding"}}));
  EXPECT_EQ(node.stats().event_time, 1u);
}

TEST(SerfEvents, EventLargerThanRingIsDroppedAndCounted) {
  EngineOptions options = LoneNode::options_named("me");
  options.capacity.event_ring_bytes = 64u << 10;  // a small appliance
  LoneNode node(options);
  const std::string payload(40'000, 'x');
  std::vector<std::byte> buffer(64'000);
  Writer out(buffer);
  out.u8(static_cast<std::uint8_t>(MessageType::user));
  encode(UserEvent{.time = LamportTime{1}, .name = "e", .payload = as_bytes(payload)}, out);
  node.receive(out.written());
  node.advance(1s);  // the event may be held back for older ones
  EXPECT_EQ(node.stats().counters.user_events_lost, 1u);
  node.receive(user_datagram(UserEvent{.time = LamportTime{2}, .name = "e", .payload = {}}));
  EXPECT_EQ(node.stats().counters.user_events_lost, 1u);
}

}  // namespace
}  // namespace starling::test
