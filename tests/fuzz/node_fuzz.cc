// Fuzzes a whole engine with input from a hostile peer. Afterwards the engine must still ack a
// ping, its tables must be within their limits, and the peer's stream must be closed.
//
// If the first byte is even, the input is a series of datagrams. Each is preceded by a length byte
// and a byte that may advance the clock. If the first byte is odd, the input is one stream, and the
// byte's other bits select the chunk sizes.
#include <string>

#include "tests/fuzz/fuzz.h"
#include "tests/support/lone_node.h"

namespace starling {
namespace {

using namespace std::chrono_literals;

constexpr std::uint32_t members_max = 64;

EngineOptions options() {
  EngineOptions options = test::LoneNode::options_named("me");
  options.capacity.members_max = members_max;
  return options;
}

void send_datagrams(test::LoneNode& node, Bytes input) {
  while (input.size() >= 2) {
    const std::size_t announced = fuzz::take_byte(input);
    const std::uint8_t pause = fuzz::take_byte(input);
    const std::size_t count = std::min(input.size(), announced);
    node.receive(input.first(count));
    input = input.subspan(count);
    if (pause % 8 == 7) node.advance(100ms * (pause / 8));
  }
}

void send_stream(test::LoneNode& node, Bytes input, std::uint8_t chunk_seed) {
  const StreamId id{stream_accepted_bit | 1};
  const Endpoint dialer{IpAddress::v4(127, 0, 0, 9), 40000};
  fuzz::ChunkSizes sizes(chunk_seed);
  const auto event = [&](StreamEvent::Kind kind, Bytes part) {
    node.stream_event({.kind = kind, .stream = id, .peer = dialer, .bytes = part});
  };
  event(StreamEvent::Kind::accepted, {});
  while (!input.empty()) {
    const std::size_t count = std::min(sizes.next(), input.size());
    event(StreamEvent::Kind::readable, input.first(count));
    input = input.subspan(count);
  }
  event(StreamEvent::Kind::closed, {});
  event(StreamEvent::Kind::written, {});
  node.advance(node.options().swim.stream_timeout + 1ms);
  // The node may also have opened streams of its own, to members that the input announced.
  bool stream_closed = false;
  for (const StreamOp& op : node.take_stream_ops()) {
    stream_closed |= op.stream == id && op.kind == StreamOp::Kind::close;
  }
  CHECK(stream_closed);
}

void check_node(Bytes input) {
  const std::uint8_t mode = fuzz::take_byte(input);
  test::LoneNode node(options());
  if (mode % 2 == 0) {
    send_datagrams(node, input);
  } else {
    send_stream(node, input, mode / 2);
  }
  node.advance(1s);
  node.take_packets();
  node.receive(test::from_hex("0082a44e6f6465a26d65a55365714e6f01"));
  bool acked = false;
  for (const test::SentPacket& packet : node.take_packets()) {
    for (const test::ByteVector& message : packet.messages) {
      acked |= !message.empty() && message[0] == std::byte{2};
    }
  }
  CHECK(acked);
  const Stats stats = node.stats();
  CHECK(stats.members <= members_max);
  CHECK(stats.nodes <= members_max);
}

}  // namespace
}  // namespace starling

FUZZ_TARGET(node, starling::check_node)
