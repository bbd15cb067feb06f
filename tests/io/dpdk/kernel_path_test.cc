#include "io/dpdk/kernel_path.h"

#include "io/sockets/transport.h"
#include "tests/io/dpdk/ring_pair.h"

namespace starling::io {
namespace {

TEST(KernelPath, SendsAndReceivesMoreThanOneBatch) {
  const auto kernel = kernel_transport({.bind = loopback_v4(), .receive_slots = 8});
  KernelPath path(kernel->datagrams());
  std::array<std::byte, 4096> payload{};
  EXPECT_FALSE(path.stage({.to = kernel->bound(), .buffer = payload, .bytes = 4096}));
  for (int i = 0; i < 100; ++i) {
    ASSERT_TRUE(
        path.stage({.to = kernel->bound(), .buffer = payload, .bytes = 9, .ungrouped = true}));
  }
  path.flush();
  std::array<RxPacket, 8> burst;
  EXPECT_EQ(path.receive(burst), 0U) << "the socket is read only after epoll has reported it";
  std::size_t received = 0;
  const auto step = [&] {
    kernel->wait(std::chrono::milliseconds(1));
    for (const RxPacket& packet : std::span(burst).first(path.receive(burst))) {
      EXPECT_TRUE(KernelPath::owns(packet));
      path.release(packet);
      ++received;
    }
  };
  EXPECT_TRUE(until([&] { return received == 100; }, step));
  EXPECT_EQ(kernel->counters().datagrams_grouped, 0U);
}

TEST(KernelPath, EitherTheFilterOrDpdkDeliversADatagram) {
  for (const auto& [address, limit] :
       {std::pair(loopback_v4(), 1472U), std::pair(loopback_v6(), 1232U)}) {
    auto sockets = bind_sockets({.bind = address});
    if (!sockets) GTEST_SKIP() << sockets.error();
    const auto sink = divert_copies(sockets->datagrams.descriptor(), 1, InterfaceIndex{1},
                                    KernelShare::reassembled);
    ASSERT_TRUE(sink) << sink.error();
    const auto kernel = SocketTransport::create({}, std::move(*sockets)).value();
    for (const std::size_t bytes : {limit, limit + 1}) {
      send_text(*kernel, kernel->bound(), std::string(bytes, 'x'));
      std::vector<std::byte> frame(headers_bytes(address.address) + bytes);
      write_headers(frame, {.source = address.address, .destination = address.address},
                    Checksums::software);
      EXPECT_EQ(may_be_reassembled(frame, parse_frame(frame, LocalAddress::from({}, address))),
                bytes > limit);
    }
    EXPECT_EQ(receive_texts(*kernel, 1).at(0).text.size(), limit + 1);
    EXPECT_EQ(kernel->stats().socket_drops, 0U);
  }
}

}  // namespace
}  // namespace starling::io
