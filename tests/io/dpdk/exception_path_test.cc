#include "io/dpdk/exception_path.h"

#include "tests/io/dpdk/ring_pair.h"

namespace starling::io {

namespace {

TEST(ExceptionPath, MovesFramesBothWays) {
  NEED_EAL();
  WireTap wire, kernel;
  auto device = Device::open(wire.device(), {});
  auto tap = Device::open(kernel.device(), {});
  ASSERT_TRUE(device && tap);
  ExceptionPath path(std::move(*tap), *device);
  const std::vector<std::byte> down(60, std::byte{1}), up(70, std::byte{2});

  kernel.arrive(down);
  EXPECT_EQ(path.pump(), 1U);
  EXPECT_EQ(path.pump(), 0U);
  ASSERT_EQ(wire.sent(), std::vector<std::vector<std::byte>>(1, down));

  wire.arrive(up);
  std::array<rte_mbuf*, 4> packets;
  const std::size_t got = device->receive(packets);
  ASSERT_EQ(got, 1U);
  path.up(std::span(packets).first(got));
  EXPECT_EQ(kernel.sent(), std::vector<std::vector<std::byte>>(1, up));
}

TEST(ExceptionPath, PumpForwardsFloodInBoundedBatches) {
  NEED_EAL();
  WireTap wire, kernel;
  auto device = Device::open(wire.device(), {});
  auto tap = Device::open(kernel.device(), {});
  ASSERT_TRUE(device && tap);
  ExceptionPath path(std::move(*tap), *device);
  const std::vector<std::byte> frame(60);
  for (int i = 0; i < 200; ++i) kernel.arrive(frame);
  EXPECT_LT(path.pump(), 200U);
  while (path.pump() > 0) {
  }
  EXPECT_EQ(wire.sent().size(), 200U);
}

TEST(ExceptionPath, CountsFramesThatTheTapDoesNotAccept) {
  NEED_EAL();
  auto device = Device::open(ring_pair().a, {});
  WireTap kernel;
  auto tap = Device::open(kernel.device(), {});
  ASSERT_TRUE(device && tap);
  ExceptionPath path(std::move(*tap), *device);
  std::vector<rte_mbuf*> frames(2'100);  // more than the ring holds
  ASSERT_EQ(rte_pktmbuf_alloc_bulk(device->pool(), frames.data(), 2'100), 0);
  path.up(frames);
  EXPECT_GT(path.dropped(), 0U);
  EXPECT_EQ(path.dropped() + kernel.sent().size(), frames.size());
}

}  // namespace

}  // namespace starling::io
