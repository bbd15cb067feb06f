#include "io/dpdk/ring_transport.h"

#include "tests/io/conformance/datagrams.h"
#include "tests/io/conformance/streams.h"
#include "tests/io/conformance/waiting.h"
#include "tests/io/dpdk/ring_pair.h"

namespace starling::io {

namespace {

INSTANTIATE_TEST_SUITE_P(Rings, DatagramConformance, testing::Values(rings_kind()), name_of);
INSTANTIATE_TEST_SUITE_P(Rings, WaitConformance, testing::Values(rings_kind()), name_of);
INSTANTIATE_TEST_SUITE_P(Rings, StreamConformance, testing::Values(rings_kind()), name_of);

class RingTransportTest : public Conformance {};
INSTANTIATE_TEST_SUITE_P(Rings, RingTransportTest, testing::Values(rings_kind()), name_of);

TEST_P(RingTransportTest, DropsDatagramsWhenRingIsFull) {
  Side a, b;
  OPEN(a);
  OPEN(b);
  constexpr std::size_t sent = 3'000;
  for (std::size_t i = 0; i < sent; ++i) send_text(*a.transport, b.transport->bound(), "x");
  std::size_t received = 0;
  std::array<RxPacket, 64> burst;
  while (const std::size_t count = b.transport->datagrams().receive(burst)) {
    b.transport->datagrams().release(std::span(burst).first(count));
    received += count;
  }
  EXPECT_GE(received, 1'024u);
  EXPECT_LT(received, sent);
  // The buffers of the dropped datagrams are free again.
  send_text(*a.transport, b.transport->bound(), "once more");
  ASSERT_EQ(receive_texts(*b.transport, 1).size(), 1u);
}

TEST_P(RingTransportTest, ReachesPeerThatReopensSameAddress) {
  Side a, b;
  OPEN(a);
  OPEN(b);
  const Endpoint endpoint = b.transport->bound();
  send_text(*a.transport, endpoint, "never read");
  b.transport.reset();
  send_text(*a.transport, endpoint, "to a closed address");
  OPEN(b, {.bind = endpoint});
  send_text(*a.transport, endpoint, "to the new one");
  const auto received = receive_texts(*b.transport, 1);
  ASSERT_EQ(received.size(), 1u);
  EXPECT_EQ(received[0].text, "to the new one");
}

}  // namespace

}  // namespace starling::io
