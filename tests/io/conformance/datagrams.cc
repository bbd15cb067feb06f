#include "tests/io/conformance/datagrams.h"

#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <set>

#include "io/address.h"
#include "tests/support/alloc_counter.h"

namespace starling::io {

namespace {

TEST_P(DatagramConformance, CarriesBothWaysOverIpv4) {
  Side a, b;
  OPEN(a);
  OPEN(b);
  send_text(*a.transport, b.transport->bound(), "ping");
  const auto at_b = receive_texts(*b.transport, 1);
  ASSERT_EQ(at_b.size(), 1U);
  EXPECT_EQ(at_b[0].text, "ping");
  EXPECT_EQ(at_b[0].from, a.transport->bound());
  send_text(*b.transport, at_b[0].from, "ack");
  const auto at_a = receive_texts(*a.transport, 1);
  ASSERT_EQ(at_a.size(), 1U);
  EXPECT_EQ(at_a[0].text, "ack");
  EXPECT_EQ(a.transport->counters().datagrams_sent, 1U);
  EXPECT_EQ(a.transport->counters().datagrams_received, 1U);
}

TEST_P(DatagramConformance, CarriesBothWaysOverIpv6) {
  Side a, b;
  OPEN(a, {.bind = loopback_v6()});
  OPEN(b, {.bind = loopback_v6()});
  send_text(*a.transport, b.transport->bound(), "ping");
  const auto at_b = receive_texts(*b.transport, 1);
  ASSERT_EQ(at_b.size(), 1U);
  EXPECT_EQ(at_b[0].from, a.transport->bound());
  EXPECT_EQ(at_b[0].from.address.bytes().size(), 16U);
}

TEST_P(DatagramConformance, ReachesMappedIpv4AddressFromIpv4Transport) {
  Side a, b;
  OPEN(a);
  OPEN(b);
  std::array<std::byte, 16> raw{};
  raw[10] = raw[11] = std::byte{0xff};
  std::ranges::copy(b.transport->bound().address.bytes(), raw.begin() + 12);
  send_text(*a.transport, {IpAddress(raw), b.transport->bound().port}, "mapped");
  ASSERT_EQ(receive_texts(*b.transport, 1).size(), 1U);
}

TEST_P(DatagramConformance, DrainedBurstsLoseNoDatagrams) {
  Side a, b;
  OPEN(a);
  OPEN(b);
  constexpr std::size_t rounds = 20, per_round = 200;
  std::set<std::string> expected, seen;
  for (std::size_t round = 0; round < rounds; ++round) {
    // One send() with more packets than fit in one system call.
    std::array<TxPacket, per_round> tx_buffers;
    ASSERT_EQ(a.transport->datagrams().borrow(tx_buffers), per_round);
    for (std::size_t i = 0; i < per_round; ++i) {
      const std::string text = std::to_string(round) + "/" + std::to_string(i);
      expected.insert(text);
      std::memcpy(tx_buffers[i].buffer.data(), text.data(), text.size());
      tx_buffers[i].to = b.transport->bound();
      tx_buffers[i].bytes = static_cast<std::uint32_t>(text.size());
    }
    a.transport->datagrams().send(tx_buffers);
    for (const Received& received : receive_texts(*b.transport, per_round))
      seen.insert(received.text);
  }
  EXPECT_EQ(seen, expected);
}

// Sends one batch with datagrams of `sizes`, each filled with a distinct character. Returns their
// payloads.
std::vector<std::string> send_sizes(Transport& from, const Endpoint& to,
                                    std::span<const std::size_t> sizes) {
  std::vector<TxPacket> tx_buffers(sizes.size());
  std::vector<std::string> texts;
  EXPECT_EQ(from.datagrams().borrow(tx_buffers), sizes.size());
  for (std::size_t i = 0; i < sizes.size(); ++i) {
    texts.emplace_back(sizes[i], static_cast<char>('!' + i % 90));
    std::memcpy(tx_buffers[i].buffer.data(), texts[i].data(), sizes[i]);
    tx_buffers[i].to = to;
    tx_buffers[i].bytes = static_cast<std::uint32_t>(sizes[i]);
  }
  from.datagrams().send(tx_buffers);
  return texts;
}

std::vector<std::string> texts_of(const std::vector<Received>& received) {
  std::vector<std::string> texts;
  for (const Received& one : received) texts.push_back(one.text);
  return texts;
}

// Returns true if the datagrams pass through the kernel, which supports UDP GSO.
bool has_kernel(const Transport& transport) {
  return transport.name() == "io_uring" || transport.name() == "sockets";
}

TEST_P(DatagramConformance, PreservesOrderAndSizesToOnePeer) {
  Side a, b;
  OPEN(a);
  OPEN(b);
  // Covers equal-sized runs, shorter last packets, single packets, and runs that exceed the segment
  // and byte limits of one send.
  std::vector<std::size_t> sizes{100, 100, 100, 7, 7, 8, 1, 1, 1};
  sizes.insert(sizes.end(), 130, 33);
  sizes.push_back(5);
  sizes.insert(sizes.end(), 60, 1400);
  const std::size_t large = a.transport->name() == "dpdk" ? 1472 : 2048;  // 1472 fills one frame
  sizes.insert(sizes.end(), {large, large, 1, large});
  const auto sent = send_sizes(*a.transport, b.transport->bound(), sizes);
  EXPECT_EQ(texts_of(receive_texts(*b.transport, sizes.size())), sent);
  EXPECT_EQ(a.transport->counters().datagrams_sent, sizes.size());
  EXPECT_EQ(a.transport->counters().datagrams_send_failed, 0U);
  EXPECT_EQ(a.transport->counters().groups_refused, 0U);
  // Only kernel transports group datagrams. The second 7-byte datagram and the last datagram belong
  // to no run.
  EXPECT_EQ(a.transport->counters().datagrams_grouped,
            has_kernel(*a.transport) ? sizes.size() - 2 : 0U);
}

TEST_P(DatagramConformance, RunSharesOneBufferAndWaitDoesNotBlockOnItsRest) {
  Side a, b;
  OPEN(a);
  if (!has_kernel(*a.transport)) GTEST_SKIP() << "this transport does not use UDP_GRO";
  OPEN(b, {.bind = loopback_v4(), .receive_slots = 1});
  for (int round = 0; round < 3; ++round) {
    const auto sent = send_sizes(*a.transport, b.transport->bound(), std::vector(40, 1400uz));
    std::array<RxPacket, 40> burst;
    const Instant give_up = MonotonicClock::now() + io_test_timeout / 2;
    for (std::size_t held = 0; held < burst.size();) {
      b.transport->wait(io_test_timeout / 2);
      ASSERT_LT(MonotonicClock::now(), give_up);
      held += b.transport->datagrams().receive(std::span(burst).subspan(held, 8));
    }
    for (std::size_t i = 0; i < burst.size(); ++i) EXPECT_EQ(as_text(burst[i].bytes), sent[i]);
    b.transport->datagrams().release(burst);
  }
}

TEST_P(DatagramConformance, RunArrivesWholeWhenBuffersHoldOnlyOneDatagram) {
  Side a, b;
  OPEN(a);
  OPEN(b, {.bind = loopback_v4(), .datagram_bytes_max = 1500});
  const auto sent = send_sizes(*a.transport, b.transport->bound(), std::vector(40, 1400uz));
  EXPECT_EQ(texts_of(receive_texts(*b.transport, sent.size())), sent);
}

TEST_P(DatagramConformance, SparseDatagramsUseOnlySomeReceiveBuffers) {
  Side a, b;
  OPEN(a);
  if (!has_kernel(*a.transport)) GTEST_SKIP() << "only kernel transports map buffers on demand";
  OPEN(b);
  std::set<const std::byte*> used;
  for (int i = 0; i < 600; ++i) {
    send_text(*a.transport, b.transport->bound(), "probe");
    std::array<RxPacket, 1> burst;
    ASSERT_TRUE(until([&] { return b.transport->datagrams().receive(burst) == 1; }, [] {}));
    used.insert(burst[0].bytes.data());
    b.transport->datagrams().release(burst);
  }
  EXPECT_LE(used.size(), 2 * rx_burst_size + 1);
}

TEST_P(DatagramConformance, InterleavedDestinationsReceiveOnlyTheirDatagrams) {
  Side a, b, c;
  OPEN(a);
  if (a.transport->name() == "dpdk") GTEST_SKIP() << "the test link has only two ends";
  OPEN(b);
  OPEN(c);
  std::array<TxPacket, 48> tx_buffers;
  ASSERT_EQ(a.transport->datagrams().borrow(tx_buffers), tx_buffers.size());
  std::vector<std::string> to_b, to_c;
  for (std::size_t i = 0; i < tx_buffers.size(); ++i) {
    // b, c, b, b, c, b, b, b, c ...: each run has a different length.
    const bool for_c = i == 1 || i == 4 || i == 8 || i == 13 || i == 19 || i == 26 || i == 34;
    const std::string text = (for_c ? "c" : "b") + std::to_string(10 + i);
    (for_c ? to_c : to_b).push_back(text);
    std::memcpy(tx_buffers[i].buffer.data(), text.data(), text.size());
    tx_buffers[i].bytes = static_cast<std::uint32_t>(text.size());
    tx_buffers[i].to = (for_c ? c : b).transport->bound();
  }
  a.transport->datagrams().send(tx_buffers);
  EXPECT_EQ(texts_of(receive_texts(*b.transport, to_b.size())), to_b);
  EXPECT_EQ(texts_of(receive_texts(*c.transport, to_c.size())), to_c);
}

// Disables UDP checksums on the socket at `bound`, which makes the kernel reject GSO.
bool switch_checksums_off(const Endpoint& bound) {
  for (int descriptor = 0; descriptor < 1024; ++descriptor) {
    int type = 0;
    socklen_t type_bytes = sizeof type;
    SocketAddress name;
    name.bytes = sizeof name.storage;
    if (::getsockopt(descriptor, SOL_SOCKET, SO_TYPE, &type, &type_bytes) != 0) continue;
    if (type != SOCK_DGRAM || ::getsockname(descriptor, name.get(), &name.bytes) != 0) continue;
    if (to_endpoint(name.storage) != bound) continue;
    const int yes = 1;
    return ::setsockopt(descriptor, SOL_SOCKET, SO_NO_CHECK, &yes, sizeof yes) == 0;
  }
  return false;
}

TEST_P(DatagramConformance, SendsIndividuallyWhenKernelRejectsSegmentation) {
  Side a, b;
  OPEN(a);
  OPEN(b);
  if (!has_kernel(*a.transport)) GTEST_SKIP() << "this transport does not use kernel segmentation";
  ASSERT_TRUE(switch_checksums_off(a.transport->bound()));
  const std::array<std::size_t, 7> sizes{64, 64, 64, 9, 9, 9, 3};
  for (std::uint64_t round = 1; round <= 3; ++round) {
    auto sent = send_sizes(*a.transport, b.transport->bound(), sizes);
    auto got = texts_of(receive_texts(*b.transport, sizes.size()));
    std::ranges::sort(sent);
    std::ranges::sort(got);
    EXPECT_EQ(got, sent);
    EXPECT_EQ(a.transport->counters().datagrams_sent, round * sizes.size());
    // Both sizes were refused in the first round and are not tried again.
    EXPECT_EQ(a.transport->counters().groups_refused, 2U);
  }
  EXPECT_EQ(a.transport->counters().datagrams_grouped, 0U);
  EXPECT_EQ(a.transport->counters().datagrams_send_failed, 0U);
}

TEST_P(DatagramConformance, LendsAtMostSendSlotsAndReclaimsThem) {
  Side a;
  OPEN(a, {.bind = loopback_v4(), .send_slots = 8});
  std::array<TxPacket, 16> tx_buffers;
  ASSERT_EQ(a.transport->datagrams().borrow(tx_buffers), 8U);
  std::array<TxPacket, 16> none;
  EXPECT_EQ(a.transport->datagrams().borrow(none), 0U);
  for (const TxPacket& tx_buffer : std::span(tx_buffers).first(8)) {
    EXPECT_GE(tx_buffer.buffer.size(), 2048U);
  }
  // Empty buffers are returned without being sent.
  a.transport->datagrams().send(std::span(tx_buffers).first(8));
  EXPECT_EQ(a.transport->counters().datagrams_sent, 0U);
  EXPECT_EQ(a.transport->datagrams().borrow(none), 8U);
}

TEST_P(DatagramConformance, StopsReceivingWhileAllSlotsAreHeld) {
  Side a, b;
  OPEN(a);
  OPEN(b, {.bind = loopback_v4(), .receive_slots = 4});
  for (int i = 0; i < 12; ++i) send_text(*a.transport, b.transport->bound(), std::to_string(i));
  std::array<RxPacket, 16> burst;
  std::size_t held = 0;
  ASSERT_TRUE(until([&] { return held == 4; },
                    [&] {
                      b.transport->wait(std::chrono::milliseconds(1));
                      held += b.transport->datagrams().receive(std::span(burst).subspan(held));
                    }));
  EXPECT_EQ(b.transport->datagrams().receive(std::span(burst).subspan(held)), 0U);
  std::vector<std::string> seen;
  for (const RxPacket& packet : std::span(burst).first(held)) {
    seen.emplace_back(as_text(packet.bytes));
  }
  b.transport->datagrams().release(std::span(burst).first(held));
  // The datagrams that arrived during the pause were queued, not dropped.
  for (const Received& received : receive_texts(*b.transport, 8)) seen.push_back(received.text);
  EXPECT_EQ(seen.size(), 12U);
  EXPECT_GE(b.transport->counters().receive_pauses, 1U);
}

TEST_P(DatagramConformance, DropsAndCountsOversizedDatagram) {
  Side a, b;
  OPEN(a);
  OPEN(b, {.bind = loopback_v4(), .datagram_bytes_max = 100});
  send_text(*a.transport, b.transport->bound(), std::string(101, 'x'));
  send_text(*a.transport, b.transport->bound(), std::string(100, 'y'));
  const auto seen = receive_texts(*b.transport, 1);
  ASSERT_EQ(seen.size(), 1U);
  EXPECT_EQ(seen[0].text, std::string(100, 'y'));
  EXPECT_EQ(b.transport->counters().datagrams_too_large, 1U);
}

TEST_P(DatagramConformance, ReceivesMaximumSizeDatagram) {
  Side a, b;
  OPEN(a, {.bind = loopback_v4(), .tx_buffer_bytes = 65'507});
  OPEN(b);
  const std::string large(65'507, 'z');
  send_text(*a.transport, b.transport->bound(), large);
  const auto seen = receive_texts(*b.transport, 1);
  ASSERT_EQ(seen.size(), 1U);
  EXPECT_EQ(seen[0].text, large);
}

TEST_P(DatagramConformance, CountsUnsendablePacketAndSendsTheRest) {
  Side a, b;
  OPEN(a);
  OPEN(b);
  std::array<TxPacket, 3> tx_buffers;
  ASSERT_EQ(a.transport->datagrams().borrow(tx_buffers), 3U);
  for (TxPacket& tx_buffer : tx_buffers) {
    tx_buffer.to = b.transport->bound();
    tx_buffer.bytes = 1;
  }
  tx_buffers[1].to = {loopback_v6().address, 7946};  // unreachable from an IPv4 transport
  a.transport->datagrams().send(tx_buffers);
  EXPECT_EQ(receive_texts(*b.transport, 2).size(), 2U);
  EXPECT_EQ(a.transport->counters().datagrams_send_failed, 1U);
  EXPECT_EQ(a.transport->counters().datagrams_sent, 2U);
}

TEST_P(DatagramConformance, AllocatesNothingPerDatagram) {
  Side a, b;
  OPEN(a);
  OPEN(b);
  std::array<TxPacket, 32> tx_buffers;
  std::array<RxPacket, 32> burst;
  const auto round = [&] {
    const std::size_t lent = a.transport->datagrams().borrow(tx_buffers);
    for (TxPacket& tx_buffer : std::span(tx_buffers).first(lent)) {
      tx_buffer.to = b.transport->bound();
      tx_buffer.bytes = 64;
    }
    a.transport->datagrams().send(std::span(tx_buffers).first(lent));
    std::size_t received = 0;
    const Instant give_up = MonotonicClock::now() + io_test_timeout;
    while (received < lent && MonotonicClock::now() < give_up) {
      b.transport->wait(std::chrono::milliseconds(1));
      const std::size_t got = b.transport->datagrams().receive(burst);
      b.transport->datagrams().release(std::span(burst).first(got));
      received += got;
      b.transport->streams().deliver(b.seen);
    }
    return received;
  };
  for (int i = 0; i < 20; ++i) round();
  const test::AllocationCounter allocations;
  std::size_t received = 0;
  for (int i = 0; i < 100; ++i) received += round();
  EXPECT_EQ(allocations.count(), 0U);
  EXPECT_EQ(received, 100U * tx_buffers.size());
}

}  // namespace

}  // namespace starling::io
