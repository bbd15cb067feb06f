// Conformance tests for streams that end in unusual ways.
#include <cerrno>

#include "tests/io/conformance/streams.h"

namespace starling::io {

namespace {

using Kind = StreamEvent::Kind;

TEST_P(StreamConformance, RejectedConnectReportsPeer) {
  OPEN(a, {.bind = loopback_v4(), .streams_max = 1});
  OPEN(b);
  a.connect(StreamId{1}, b.transport->bound());
  a.connect(StreamId{2}, b.transport->bound());
  ASSERT_TRUE(poll_until([&] { return a.seen.count(Kind::failed) == 1; }));
  EXPECT_EQ(a.seen.first(Kind::failed).stream, StreamId{2});
  EXPECT_EQ(a.seen.first(Kind::failed).peer, b.transport->bound());
}

TEST_P(StreamConformance, RejectedConnectIsNotReportedAfterClose) {
  OPEN(a, {.bind = loopback_v4(), .streams_max = 1});
  OPEN(b);
  a.connect(StreamId{1}, b.transport->bound());
  a.connect(StreamId{2}, b.transport->bound());
  a.close(StreamId{2});
  ASSERT_TRUE(poll_until([&] { return a.seen.count(Kind::connected) == 1; }));
  expect_no_events();
  EXPECT_EQ(a.seen.events.size(), 1U);
}

TEST_P(StreamConformance, DeliversInputWhileClosedStreamsDiscardTheirs) {
  OPEN(a);
  OPEN(b, {.bind = loopback_v4(), .linger_max = 6 * io_test_timeout});
  constexpr std::uint32_t last = 19;
  for (std::uint32_t i = 0; i <= last; ++i) a.connect(StreamId{i}, b.transport->bound());
  ASSERT_TRUE(poll_until([&] {
    return a.seen.count(Kind::connected) == last + 1 && b.seen.count(Kind::accepted) == last + 1;
  }));
  a.write(StreamId{last}, "read");
  ASSERT_TRUE(poll_until(
      [&] { return b.seen.count(Kind::readable) == 1 && a.seen.count(Kind::written) == 1; }));
  const StreamId kept_open = b.seen.first(Kind::readable).stream;
  for (const SeenEvent& event : std::vector(b.seen.events)) {
    if (event.kind == Kind::accepted && event.stream != kept_open) b.close(event.stream);
  }
  // a has not polled since b closed the other streams.
  for (std::uint32_t i = 0; i <= last; ++i) a.write(StreamId{i}, " me");
  // Discarded input may occupy the transport's buffers only briefly.
  const Instant before = MonotonicClock::now();
  ASSERT_TRUE(until([&] { return b.seen.bytes_of(kept_open) == "read me"; },
                    [&] { b.poll_once(io_test_timeout); }));
  EXPECT_LT(MonotonicClock::now() - before, io_test_timeout / 2);
}

TEST_P(StreamConformance, InputBeforeResetIsDelivered) {
  OPEN_PAIR();
  const std::string big(8u << 20, 'x');
  a.write(dialled, big);
  b.write(accepted, "no thanks");
  ASSERT_TRUE(until([&] { return b.seen.count(Kind::written) == 1; }, [&] { b.poll_once(); }));
  b.transport->leave();
  b.transport.reset();  // with unread input: the peer sees a reset
  ASSERT_TRUE(until([&] { return a.seen.count(Kind::failed) == 1; }, [&] { a.poll_once(); }));
  EXPECT_EQ(a.seen.bytes_of(dialled), "no thanks");
}

TEST_P(StreamConformance, LeaveEndsConnectionsNotYetDelivered) {
  OPEN(a);
  OPEN(b);
  b.poll_once();
  // The kernel completes the handshake, but b never delivers the `accepted` event.
  a.connect(dialled, b.transport->bound());
  ASSERT_TRUE(until([&] { return a.seen.count(Kind::connected) == 1; }, [&] { a.poll_once(); }));
  b.transport->leave();
  b.transport.reset();
  EXPECT_TRUE(until([&] { return a.seen.count(Kind::failed) + a.seen.count(Kind::closed) == 1; },
                    [&] { a.poll_once(); }));
}

}  // namespace

}  // namespace starling::io
