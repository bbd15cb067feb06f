#include "io/dpdk/shared_device.h"

#include <map>

#include "io/dpdk/mbuf_burst.h"
#include "io/open.h"
#include "tests/io/dpdk/ring_pair.h"

namespace starling::io {

namespace {

constexpr MacAddress outsider_mac{{std::byte{2}, {}, {}, {}, {}, std::byte{9}}};

// Two shards on one device. The test acts as every other host on its link.
class TwoShards {
 public:
  TwoShards(std::size_t receive_queues, std::size_t send_queues)
      : wire(wire_of(receive_queues, send_queues)) {
    for (std::size_t queue = 0; queue < send_queues; ++queue) wire.sent(queue);
    TransportOptions options{.shards = 2, .receive_slots = 32, .send_slots = 8};
    auto opened =
        SharedDevice::open(wire.device(), std::nullopt, DpdkDatagrams::device_options(options));
    EXPECT_TRUE(opened) << opened.error();
    shared = *opened;
    for (; options.shard < 2; ++options.shard) {
      auto port = DpdkDatagrams::create(options, {own, 7946}, shared, counters[options.shard]);
      EXPECT_TRUE(port) << port.error();
      transport[options.shard] = std::move(*port);
    }
  }
  void send(std::size_t shard, std::string_view text) {
    TxPacket tx_buffer;
    ASSERT_EQ(transport[shard]->borrow(std::span(&tx_buffer, 1)), 1U);
    std::memcpy(tx_buffer.buffer.data(), text.data(), text.size());
    tx_buffer.bytes = static_cast<std::uint32_t>(text.size());
    tx_buffer.to = {peer, 8000};
    transport[shard]->send(std::span(&tx_buffer, 1));
  }
  std::size_t receive(std::size_t shard) {
    std::array<RxPacket, 16> burst;
    const std::size_t got = transport[shard]->receive(burst);
    transport[shard]->release(std::span(burst).first(got));
    return got;
  }
  std::vector<std::byte> datagram() const {
    const DatagramRoute route{.source_mac = outsider_mac,
                              .source = peer,
                              .destination = own,
                              .source_port = 8000,
                              .destination_port = 7946};
    std::vector<std::byte> packet(headers_bytes(own) + 4);
    write_headers(packet, route, Checksums::software);
    return packet;
  }
  void answer_discovery(std::size_t queue) {
    std::array<std::byte, discovery_bytes_max> buffer;
    const std::size_t bytes = write_answer(buffer, {peer, outsider_mac}, {own, MacAddress{}});
    wire.arrive(Bytes(buffer).first(bytes), queue);
  }
  std::size_t datagrams_sent(std::size_t queue) {
    std::size_t count = 0;
    for (const auto& frame : wire.sent(queue)) {
      const LocalAddress there = LocalAddress::from(outsider_mac, {peer, 8000});
      count += parse_frame(frame, there).kind == FrameKind::datagram ? 1 : 0;
    }
    return count;
  }

  const IpAddress own = IpAddress::v4(10, 0, 0, 1), peer = IpAddress::v4(10, 0, 0, 9);
  // Reuses devices with the same queue counts, because their packet pools are never freed.
  static WireTap& wire_of(std::size_t receive_queues, std::size_t send_queues) {
    static std::map<std::pair<std::size_t, std::size_t>, WireTap> taps;
    return taps.try_emplace({receive_queues, send_queues}, receive_queues, send_queues)
        .first->second;
  }
  // Resolves the peer's MAC for `shard`, through shard 0.
  void introduce(std::size_t shard) {
    send(shard, "hello");
    transport[0]->gather();
    answer_discovery(0);
    transport[0]->gather();
    transport[shard]->gather();
    transport[0]->gather();
    for (std::size_t queue = 0; queue < shared->device().send_queues(); ++queue) wire.sent(queue);
  }

  WireTap& wire;
  std::array<TransportCounters, 2> counters;
  std::shared_ptr<SharedDevice> shared;
  std::array<std::unique_ptr<DpdkDatagrams>, 2> transport;
};

TEST(SharedDevice, EachShardUsesItsOwnQueues) {
  NEED_EAL();
  TwoShards shards(2, 2);
  EXPECT_EQ(shards.shared->layout(),
            "2 receive queues for 2 shards, spread by the driver, one send queue per shard");
  shards.wire.arrive(shards.datagram(), 1);
  EXPECT_EQ(shards.receive(0), 0u);
  EXPECT_EQ(shards.receive(1), 1u);
  shards.wire.arrive(shards.datagram(), 0);
  EXPECT_EQ(shards.receive(1), 0u);
  EXPECT_EQ(shards.receive(0), 1u);
}

// Shard 1 sends the request, but the reply arrives at shard 0.
TEST(SharedDevice, NeighborReplyIsSharedWithAllShards) {
  NEED_EAL();
  TwoShards shards(2, 2);
  // Queue the reply before the request is sent, so that a delay of the test cannot time out the
  // resolution.
  shards.answer_discovery(0);
  EXPECT_FALSE(shards.transport[1]->gather());
  shards.send(1, "wait");
  EXPECT_EQ(shards.wire.sent(1).size(), 1u) << "the ARP request";
  shards.transport[0]->gather();
  shards.transport[1]->gather();
  EXPECT_EQ(shards.datagrams_sent(1), 1u);
  EXPECT_EQ(shards.counters[1].datagrams_sent, 1u);
  EXPECT_EQ(shards.counters[0].datagrams_sent, 0u);
}

TEST(SharedDevice, SingleQueuePairBelongsToShardZero) {
  NEED_EAL();
  TwoShards shards(1, 1);
  EXPECT_EQ(shards.shared->layout(),
            "1 receive queue for 2 shards, the others receive through shard messages, all send "
            "through shard 0");
  shards.wire.arrive(shards.datagram());
  EXPECT_EQ(shards.receive(1), 0u);
  EXPECT_EQ(shards.receive(0), 1u);
  shards.introduce(1);
  shards.send(1, "through the other");
  EXPECT_EQ(shards.datagrams_sent(0), 0u);
  shards.transport[0]->gather();
  EXPECT_EQ(shards.datagrams_sent(0), 1u);
}

TEST(SharedDevice, SupportsOneReceiveQueueWithSendQueuePerShard) {
  NEED_EAL();
  TwoShards shards(1, 2);
  EXPECT_EQ(shards.shared->layout(),
            "1 receive queue for 2 shards, the others receive through shard messages, one send "
            "queue per shard");
  shards.introduce(1);
  shards.send(1, "by its own");
  EXPECT_EQ(shards.datagrams_sent(1), 1u);
}

// A driver can distribute packets over all of its queues, so every queue must be polled.
TEST(SharedDevice, ExtraQueuesAreDistributedAmongShards) {
  NEED_EAL();
  TwoShards shards(5, 2);
  for (std::size_t queue = 0; queue < 5; ++queue) shards.wire.arrive(shards.datagram(), queue);
  EXPECT_EQ(shards.receive(0), 3u);
  EXPECT_EQ(shards.receive(1), 2u);
}

TEST(SharedDevice, DestructorFreesQueuedPackets) {
  NEED_EAL();
  TwoShards shards(1, 1);
  shards.introduce(1);
  const unsigned before = rte_mempool_avail_count(shards.shared->device().pool());
  rte_mempool* const pool = shards.shared->device().pool();
  for (int i = 0; i < 20; ++i) shards.send(1, "never sent");
  EXPECT_LT(rte_mempool_avail_count(pool), before);
  shards.transport = {};
  shards.shared = nullptr;
  EXPECT_GE(rte_mempool_avail_count(pool), before);
}

TEST(SharedDevice, ShardTransportsShareOneDevice) {
  NEED_EAL();
  ring_pair();
  auto opened = open_shard_transport({.bind = {IpAddress::v4(127, 0, 0, 1), 0},
                                      .choice = TransportChoice::dpdk,
                                      .shards = 2,
                                      .dpdk_arguments = test_eal_arguments,
                                      .dpdk_device = Device::name_of(ring_pair().a),
                                      .receive_slots = 32,
                                      .send_slots = 8});
  ASSERT_TRUE(opened) << opened.error();
  ASSERT_EQ(opened->size(), 2u);
  EXPECT_NE((*opened)[0].reason.find("1 receive queue for 2 shards"), std::string::npos)
      << (*opened)[0].reason;
  EXPECT_EQ((*opened)[0].transport->bound(), (*opened)[1].transport->bound());
}

}  // namespace

}  // namespace starling::io
