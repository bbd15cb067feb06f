#include "io/dpdk/device.h"

#include "tests/io/dpdk/ring_pair.h"

namespace starling::io {

namespace {

TEST(Device, IsExclusiveUntilDestroyed) {
  NEED_EAL();
  const RingPair pair = ring_pair();
  {
    const auto first = Device::open(pair.a, {});
    ASSERT_TRUE(first) << first.error();
    const auto again = Device::open(pair.a, {});
    ASSERT_FALSE(again);
    EXPECT_NE(again.error().find("take ownership"), std::string::npos) << again.error();
    EXPECT_NE(Device::first_free(false), pair.a);
  }
  EXPECT_TRUE(Device::open(pair.a, {}));
  EXPECT_EQ(Device::first_free(true), std::nullopt);
}

TEST(Device, ReportsItsProperties) {
  NEED_EAL();
  const auto device = Device::open(ring_pair().a, {});
  ASSERT_TRUE(device);
  EXPECT_EQ(device->driver(), "net_ring");
  EXPECT_EQ(device->interface(), InterfaceIndex::none);
  EXPECT_EQ(device->checksums(), Checksums::software);
  EXPECT_EQ(device->mtu(), 1500U);
  EXPECT_FALSE(device->name().empty());
}

// IPv6 neighbor discovery uses multicast addresses.
TEST(Device, EnablesAllMulticast) {
  NEED_EAL();
  const RingPair pair = ring_pair();
  const auto device = Device::open(pair.a, {});
  ASSERT_TRUE(device);
  EXPECT_EQ(rte_eth_allmulticast_get(static_cast<std::uint16_t>(pair.a)), 1);
}

TEST(Device, RejectsBufferSizeAboveMbufLimit) {
  NEED_EAL();
  const auto device = Device::open(ring_pair().a, {.tx_buffer_bytes = 65'507});
  ASSERT_FALSE(device);
  EXPECT_NE(device.error().find("65507 bytes"), std::string::npos) << device.error();
}

TEST(Device, UnknownPortIdIsAnError) {
  NEED_EAL();
  EXPECT_FALSE(Device::open(DeviceNumber{31}, {}));
}

TEST(Device, SendsPacketsAndFreesThoseNotAccepted) {
  NEED_EAL();
  auto a = Device::open(ring_pair().a, {}), b = Device::open(ring_pair().b, {});
  ASSERT_TRUE(a && b);
  std::array<rte_mbuf*, Device::burst_max> packets;
  while (b->receive(packets) > 0) {
  }
  const unsigned free_before = rte_mempool_avail_count(a->pool());
  std::size_t sent = 0, offered = 0;
  // In total, more packets than the ring holds.
  for (int i = 0; i < 80; ++i) {
    ASSERT_EQ(rte_pktmbuf_alloc_bulk(a->pool(), packets.data(), packets.size()), 0);
    sent += a->send(packets);
    offered += packets.size();
  }
  EXPECT_LT(sent, offered);
  std::size_t received = 0;
  while (const std::size_t got = b->receive(packets)) {
    received += got;
    rte_pktmbuf_free_bulk(packets.data(), static_cast<unsigned>(got));
  }
  EXPECT_EQ(received, sent);
  EXPECT_EQ(rte_mempool_avail_count(a->pool()), free_before);
}

TEST(Device, AllocatesPacketsOnItsNumaNode) {
  NEED_EAL();
  const auto device = Device::open(ring_pair().a, {});
  ASSERT_TRUE(device);
  EXPECT_EQ(device->numa_node(), 0U);
  EXPECT_EQ(device->pool()->socket_id, 0);
}

TEST(Device, LackOfMemoryNamesTheRemedy) {
  NEED_EAL();
  const auto device = Device::open(ring_pair().a, {.packets_held_max = 100'000'000});
  ASSERT_FALSE(device);
  EXPECT_TRUE(device.error().contains("-m MEGABYTES")) << device.error();
}

TEST(Device, ReportsLinkState) {
  NEED_EAL();
  const auto device = Device::open(ring_pair().a, {});
  TransportStats stats;
  device->read_stats(stats);
  EXPECT_TRUE(stats.link_up);
  ASSERT_EQ(rte_eth_dev_set_link_down(static_cast<std::uint16_t>(ring_pair().a)), 0);
  device->read_stats(stats);
  EXPECT_FALSE(stats.link_up);
}

TEST(Device, ReceivesOnlyItsVlanAndTagsSentFrames) {
  NEED_EAL();
  WireTap wire;
  auto device = Device::open(wire.device(), {.vlan = 5});
  ASSERT_TRUE(device) << device.error();
  const auto tagged = [](std::uint16_t tag) {
    std::vector<std::byte> frame(64, std::byte{7});
    put_big16(frame, 12, 0x8100);
    put_big16(frame, 14, tag);
    return frame;
  };
  wire.arrive(tagged(6));
  wire.arrive(std::vector<std::byte>(60));
  wire.arrive(Bytes(tagged(5)).first(16));
  wire.arrive(tagged(0xe005));  // with a priority
  std::array<rte_mbuf*, 4> frames;
  ASSERT_EQ(device->receive(frames), 1U);
  EXPECT_EQ(rte_pktmbuf_data_len(frames[0]), 60);
  EXPECT_EQ(device->send(std::span(frames).first(1)), 1U);
  EXPECT_EQ(wire.sent(), std::vector<std::vector<std::byte>>(1, tagged(5)));
}

}  // namespace

}  // namespace starling::io
