// Serf's messages inside memberlist's user messages (protocol/serf sections 2 and 5).
#include "core/shard/user_messages.h"

#include <gtest/gtest.h>

#include "tests/support/lone_node.h"
#include "tests/support/node_helpers.h"
#include "tests/support/peer_messages.h"
#include "wire/serf_messages.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

TEST(SerfIntents, AreRebroadcastOnceWithTheirBytesUnchanged) {
  LoneNode node = quiet_node();
  node.receive_message(Peer{.name = "a"}.alive(1));
  node.take_packets();
  // A join intent with an unknown field.
  ByteVector datagram = from_hex(
      "0801"
      "83"
      "a54c54696d65"
      "09"
      "a44e6f6465"
      "a161"
      "a14e"
      "01");
  node.receive(datagram);
  node.receive(datagram);
  const std::vector<ByteVector> sent = gossiped(node, SerfType::join, 5s);
  ASSERT_EQ(sent.size(), 4u) << "4 * ceil(log10(2 + 1)) transmissions of one broadcast";
  for (const ByteVector& message : sent) {
    EXPECT_EQ(to_hex(message), to_hex(Bytes(datagram).subspan(1)));
  }
}

TEST(UserMessages, InvalidMessagesAreCountedAndNotRebroadcast) {
  LoneNode node = quiet_node();
  node.receive_message(Peer{.name = "a"}.alive(1));
  node.take_packets();
  const std::uint64_t before = node.stats().counters.messages_dropped;
  const std::string_view faulty[] = {
      "08",        // nothing after memberlist's type
      "0802",      // a push/pull state, valid only on streams
      "08ff",      // an unknown type
      "080081c1",  // a leave intent with a malformed map
  };
  for (const std::string_view datagram : faulty) node.receive(from_hex(datagram));
  EXPECT_EQ(node.stats().counters.messages_dropped, before + std::size(faulty));
  node.advance(1s);
  EXPECT_TRUE(node.take_messages(MessageType::user).empty());
}

}  // namespace
}  // namespace starling::test
