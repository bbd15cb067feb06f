#include "core/messaging/inbox.h"

#include <gtest/gtest.h>

#include "tests/support/message_pair.h"

namespace starling::test {
namespace {

TEST(MessageInbox, DisabledOrExceededLimitFailsTheReliableSender) {
  for (const auto& [protocol, limit] : {std::pair(ClusterProtocol::serf, 0u),
                                        {ClusterProtocol::serf, 4u},
                                        {ClusterProtocol::memberlist, 4u}}) {
    MessagePair pair(protocol, [bytes = limit](EngineOptions& options) {
      if (options.name == "b") options.messages.bytes_max = bytes;
    });
    ASSERT_EQ(pair.join(), CommandResult::ok);
    EXPECT_EQ(pair.execute(
                  commands::SendMessage{.to = "b", .payload = as_bytes("12345"), .reliable = true}),
              CommandResult::peer_error);
    EXPECT_EQ(pair.execute(commands::SendMessage{.to = "b", .payload = as_bytes("12345")}),
              CommandResult::ok);
    EXPECT_TRUE(all_of_kind<events::Message>(pair.at_b).empty());
    EXPECT_EQ(pair.b.stats().counters.application_payloads_dropped, 2u);
  }
}

TEST(MessageInbox, IncompleteMessageDoesNotBlockOthers) {
  MessagePair pair(ClusterProtocol::memberlist, [](EngineOptions& options) {
    options.messages.inbox_bytes = options.messages.bytes_max;
  });
  ASSERT_EQ(pair.join(), CommandResult::ok);
  std::array<std::byte, 64> buffer;
  Writer start(buffer);
  encode(UserHeader{.bytes = 2 << 20}, start, SignedStyle::unsigned_form);
  start.u8(1);
  const auto stream_event = [&](StreamEvent::Kind kind) {
    pair.b.stream_event(
        {kind, StreamId{stream_accepted_bit | 99}, Peer{}.endpoint(), start.written()});
  };
  stream_event(StreamEvent::Kind::accepted);
  stream_event(StreamEvent::Kind::readable);
  const commands::SendMessage message{.to = "b", .payload = as_bytes("x"), .reliable = true};
  EXPECT_EQ(pair.execute(message), CommandResult::ok);
  stream_event(StreamEvent::Kind::closed);
  EXPECT_EQ(all_of_kind<events::Message>(pair.at_b).size(), 1u);
}

TEST(MessageInbox, MemberlistPayloadsThatResembleSerfMessagesAreDelivered) {
  MessagePair pair(ClusterProtocol::memberlist);
  ASSERT_EQ(pair.join(), CommandResult::ok);
  std::array<std::byte, 256> buffer;
  CompoundBuilder relays(buffer);
  for (int i = 0; i < 10; ++i) relays.add(from_hex("08090000"));
  pair.b.receive(0, relays.finish());
  EXPECT_EQ(all_of_kind<events::Message>(pair.b.take_events()).size(), 10u);
}

}  // namespace
}  // namespace starling::test
