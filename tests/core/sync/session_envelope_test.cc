// Tests replay protection for streams.
#include "core/sync/session_envelope.h"

#include <gtest/gtest.h>

#include "tests/support/timed_node.h"

namespace starling::test {
namespace {

using StreamOps = std::vector<StreamOp>;

StreamOps deliver_frame(TimedNode& node, std::uint8_t source, Bytes frame) {
  const StreamId id{stream_accepted_bit | source};
  const Endpoint peer{IpAddress::v4(127, 0, 1, source), 40'000};
  node.stream_event({.kind = StreamEvent::Kind::accepted, .stream = id, .peer = peer});
  node.stream_event({.kind = StreamEvent::Kind::readable, .stream = id, .bytes = frame});
  return node.take_stream_ops();
}

TEST(SessionEnvelope, ReplayedLivenessHelloHoldsOneSlotAndNoneAfterTheWindow) {
  TimedNode node;
  const LivenessHello hello{.target = to_number(hash_name("me")), .from = 7};
  const ByteVector frame = node.sealed(hello, EnvelopeKind::timed, 0, true);
  std::ptrdiff_t held = 0;
  for (std::uint8_t source = 1; source < 9; ++source) {
    const StreamOps ops = deliver_frame(node, source, frame);
    held += std::ranges::count(ops, StreamOp::Kind::keep, &StreamOp::kind) -
            std::ranges::count(ops, StreamOp::Kind::close, &StreamOp::kind);
  }
  EXPECT_EQ(held, 1);
  node.advance(std::chrono::seconds(31));
  EXPECT_EQ(deliver_frame(node, 9, frame).back().kind, StreamOp::Kind::write);
  EXPECT_EQ(node.stats().counters.stale_envelopes, 1u);
}

TEST(SessionEnvelope, StaleJoinIsRepeatedWithoutTrustingTheResponseAndThenFails) {
  for (const bool serf_envelope : {true, false}) {
    TimedNode node(serf_envelope);
    node.command({1, commands::Join{.at = {IpAddress::v4(127, 0, 0, 9), 7946}}});
    int attempts = 0;
    for (StreamOps ops = node.take_stream_ops(); ops.back().kind == StreamOp::Kind::connect;
         ops = node.take_stream_ops()) {
      ASSERT_LE(++attempts, 6);
      const StreamId stream = ops.back().stream;
      node.stream_event({.kind = StreamEvent::Kind::connected, .stream = stream});
      const EnvelopeInfo sent = node.envelope_of(node.take_stream_ops().at(0).bytes, true);
      EXPECT_EQ(sent.kind, serf_envelope ? EnvelopeKind::contact : EnvelopeKind::timed);
      EXPECT_LT(sent.time, EnvelopeTime{1100});
      const ByteVector error =
          node.sealed(ErrorMessage{.text = stale_envelope_text}, EnvelopeKind::timed, -500, true);
      node.stream_event({.kind = StreamEvent::Kind::readable, .stream = stream, .bytes = error});
      node.advance(std::chrono::seconds(2));
    }
    EXPECT_EQ(attempts, 6);
    EXPECT_EQ(node.take_packets().size(), 5u) << "each repetition follows a request for the time";
    EXPECT_EQ(node.stats().counters.streams_failed, 1u);
  }
}

}  // namespace
}  // namespace starling::test
