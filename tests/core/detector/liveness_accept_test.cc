// Inbound liveness connections from observers (core/detector/liveness_accept.h).
#include "core/detector/liveness_accept.h"

#include <gtest/gtest.h>

#include "tests/support/lone_node.h"
#include "tests/support/stream_helpers.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

ByteVector hello_for(std::string_view target, std::string_view from) {
  std::array<std::byte, 1 + liveness_hello_bytes> buffer;
  Writer out(buffer);
  encode(LivenessHello{.target = to_number(hash_name(target)), .from = to_number(hash_name(from))},
         out);
  return to_vector(out.written());
}

// Plays a connecting peer and returns the stream operations that the node responds with.
class LivenessClient {
 public:
  explicit LivenessClient(LoneNode& node) : node_(node) {}

  std::vector<StreamOp::Kind> send_hello(std::uint32_t number, Bytes hello,
                                         IpAddress from = IpAddress::v4(127, 0, 0, 9)) {
    inject(StreamEvent::Kind::accepted, number, {}, from);
    return inject(StreamEvent::Kind::readable, number, hello, from);
  }
  std::vector<StreamOp::Kind> inject(StreamEvent::Kind kind, std::uint32_t number, Bytes bytes = {},
                                     IpAddress from = {}) {
    node_.take_stream_ops();
    node_.stream_event({.kind = kind,
                        .stream = StreamId{stream_accepted_bit | number},
                        .peer = {from, 40'000},
                        .bytes = bytes});
    std::vector<StreamOp::Kind> done;
    for (const StreamOp& op : node_.take_stream_ops()) done.push_back(op.kind);
    return done;
  }

 private:
  LoneNode& node_;
};

using OpKinds = std::vector<StreamOp::Kind>;
const OpKinds kept_open{StreamOp::Kind::keep};
const OpKinds closed_at_once{StreamOp::Kind::close};

TEST(LivenessAccept, KeepsIdleConnectionAndClosesOnData) {
  LoneNode node(LoneNode::options_named("me"));
  LivenessClient client(node);
  EXPECT_EQ(client.send_hello(1, hello_for("me", "a")), kept_open);
  EXPECT_EQ(node.stats().streams, 0u) << "a liveness connection must not hold a session";
  node.advance(60s);
  for (const StreamOp& op : node.take_stream_ops()) EXPECT_TRUE(!is_accepted(op.stream));
  EXPECT_EQ(client.inject(StreamEvent::Kind::readable, 1, as_bytes("?")), closed_at_once);
}

TEST(LivenessAccept, ClosesConnectionMeantForOtherMember) {
  LoneNode node(LoneNode::options_named("me"));
  EXPECT_EQ(LivenessClient(node).send_hello(1, hello_for("you", "a")), closed_at_once);
}

TEST(LivenessAccept, RejectsUnencryptedHelloWhenKeyIsSet) {
  EngineOptions options = LoneNode::options_named("me");
  ASSERT_TRUE(options.keyring.add(*AesKey::from(from_hex("000102030405060708090a0b0c0d0e0f"))));
  LoneNode node(options);
  const OpKinds done = LivenessClient(node).send_hello(1, hello_for("me", "a"));
  EXPECT_EQ(std::ranges::count(done, StreamOp::Kind::keep), 0);
}

TEST(LivenessAccept, EnforcesPerSourceAndTotalLimits) {
  LoneNode node(LoneNode::options_named("me"));
  LivenessClient client(node);
  std::uint32_t number = 0;
  const auto connect_from = [&](std::uint8_t host) {
    const std::string name = "w" + std::to_string(++number);
    return client.send_hello(number, hello_for("me", name), IpAddress::v4(10, 0, 0, host));
  };
  for (std::uint32_t i = 0; i < LivenessConnections::source_max; ++i)
    EXPECT_EQ(connect_from(1), kept_open);
  EXPECT_EQ(connect_from(1), closed_at_once);
  while (number < LivenessConnections::inbound_max + 1) {
    EXPECT_EQ(connect_from(static_cast<std::uint8_t>(1 + number / LivenessConnections::source_max)),
              kept_open)
        << number;
  }
  EXPECT_EQ(connect_from(99), closed_at_once) << "the table is full";
  client.inject(StreamEvent::Kind::failed, 1);
  client.inject(StreamEvent::Kind::closed, 2);
  EXPECT_EQ(connect_from(99), kept_open);
  EXPECT_EQ(connect_from(1), kept_open);
  EXPECT_EQ(connect_from(98), closed_at_once);
}

TEST(LivenessAccept, ReplacesPreviousConnectionOfSameObserver) {
  LoneNode node(LoneNode::options_named("me"));
  LivenessClient client(node);
  for (std::uint32_t i = 1; i <= 2 * LivenessConnections::inbound_max; ++i) {
    const OpKinds done = client.send_hello(i, hello_for("me", "a"));
    EXPECT_EQ(done, i == 1 ? kept_open : (OpKinds{StreamOp::Kind::close, StreamOp::Kind::keep}));
  }
}

}  // namespace
}  // namespace starling::test
