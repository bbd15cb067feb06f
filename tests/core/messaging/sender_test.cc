#include "core/messaging/sender.h"

#include <gtest/gtest.h>

#include "tests/support/message_pair.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

TEST(MessageSender, MessagesArriveWholeWithEitherProtocolAndSeveralShards) {
  const std::string large = counting_text(2u << 20);
  for (const ClusterProtocol protocol : {ClusterProtocol::serf, ClusterProtocol::memberlist}) {
    for (const std::uint32_t shards : {1u, 3u, 4u}) {
      MessagePair pair(protocol, {}, shards);
      ASSERT_EQ(pair.join(), CommandResult::ok);
      std::vector<commands::SendMessage> sent{
          {.to = "b", .payload = as_bytes("datagram")},
          {.to = "b"},
          {.to = "b", .payload = as_bytes("stream"), .reliable = true},
          {.to = "b", .reliable = true}};
      // One more than either side can hold at once.
      sent.insert(sent.end(), 5,
                  {.to = "b", .borrowed_payload = as_bytes(large), .reliable = true});
      for (const auto& command : sent) ASSERT_EQ(pair.execute(command), CommandResult::ok);
      const auto received = all_of_kind<events::Message>(pair.at_b);
      ASSERT_EQ(received.size(), sent.size());
      for (std::size_t i = 0; i < sent.size(); ++i) {
        EXPECT_TRUE(as_text(received[i].payload) == as_text(sent[i].content())) << i;
        EXPECT_EQ(received[i].reliable, sent[i].reliable);
        EXPECT_EQ(received[i].from, protocol == ClusterProtocol::serf ? "a" : "");
        EXPECT_EQ(received[i].at.address, pair.a.options().advertise.address);
      }
    }
  }
}

TEST(MessageSender, UndeliverableMessagesFailWithTheirReason) {
  MessagePair pair(ClusterProtocol::serf);
  ASSERT_EQ(pair.join(), CommandResult::ok);
  for (const Peer& peer :
       {Peer{.name = "down"}, Peer{.name = "replaced", .address = NodePair::address(2)}}) {
    Alive alive = peer.alive(1);
    alive.abilities = ability_extensions;
    pair.a.receive_message(0, alive);
  }
  pair.a.receive_message(0, Peer{.name = "serf"}.alive(1));
  const auto send = [&](std::string_view to, std::size_t bytes, bool reliable) {
    const ByteVector payload(bytes);
    return pair.execute(
        commands::SendMessage{.to = to, .borrowed_payload = payload, .reliable = reliable});
  };
  EXPECT_EQ(send("unknown", 1, false), CommandResult::no_recipient);
  EXPECT_EQ(send("serf", 1, true), CommandResult::no_recipient);
  EXPECT_EQ(send("down", 1, true), CommandResult::refused);
  EXPECT_EQ(send("replaced", 1, true), CommandResult::peer_error);
  EXPECT_EQ(send("b", 1'400, false), CommandResult::too_large);
  EXPECT_EQ(send("b", (2u << 20) + 1, true), CommandResult::too_large);
  EXPECT_TRUE(all_of_kind<events::Message>(pair.at_b).empty());
}

TEST(MessageSender, CloseWithoutAckTimeoutAndSessionLimitAreErrors) {
  MessagePair pair(ClusterProtocol::serf);
  ASSERT_EQ(pair.join(), CommandResult::ok);
  for (int i = 0; i < 5; ++i)
    pair.a.command({1, commands::SendMessage{.to = "b", .reliable = true}});
  const StreamId stream = pair.a.take_stream_ops().back().stream;
  for (const auto kind :
       {StreamEvent::Kind::connected, StreamEvent::Kind::written, StreamEvent::Kind::closed}) {
    pair.a.stream_event({.kind = kind, .stream = stream, .peer = {}, .bytes = {}});
  }
  pair.a.advance(11s);
  std::vector<CommandResult> results;
  for (const auto& done : all_of_kind<events::Done>(pair.a.take_events()))
    results.push_back(done.result);
  using enum CommandResult;
  EXPECT_EQ(results, (std::vector{no_capacity, bad_response, timed_out, timed_out, timed_out}));
}

}  // namespace
}  // namespace starling::test
