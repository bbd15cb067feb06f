#include "io/dpdk/mbuf_burst.h"

#include "tests/io/dpdk/ring_pair.h"

namespace starling::io {

namespace {

const IpAddress a = IpAddress::v4(10, 0, 0, 1), b = IpAddress::v4(10, 0, 0, 2);

TEST(MbufBurst, LendsFillsAndReadsBack) {
  NEED_EAL();
  rte_mempool* const pool = rte_pktmbuf_pool_create("burst", 63, 0, 0, 2176, SOCKET_ID_ANY);
  ASSERT_NE(pool, nullptr);
  std::array<TxPacket, 100> tx_buffers;
  // The pool holds 63 mbufs, and allocation is all-or-nothing per batch of 32.
  ASSERT_EQ(lend_mbufs(pool, tx_buffers), 32U);
  EXPECT_GE(tx_buffers[0].buffer.size(), 2048U);
  const std::string_view text = "ping";
  for (const Checksums checksums : {Checksums::software, Checksums::hardware}) {
    TxPacket& tx_buffer = tx_buffers[checksums == Checksums::software ? 0 : 1];
    std::memcpy(tx_buffer.buffer.data(), text.data(), text.size());
    tx_buffer.bytes = static_cast<std::uint32_t>(text.size());
    rte_mbuf* const mbuf = mbuf_of(tx_buffer.user_data);
    finish_mbuf(mbuf, tx_buffer.bytes,
                {.source = a, .destination = b, .source_port = 1, .destination_port = 2},
                checksums);
    EXPECT_EQ(rte_pktmbuf_pkt_len(mbuf), 42U + text.size());
    EXPECT_EQ((mbuf->ol_flags & RTE_MBUF_F_TX_UDP_CKSUM) != 0, checksums == Checksums::hardware);
    if (checksums == Checksums::hardware) continue;  // the checksums are incomplete
    const Frame frame = parse_frame(frame_of(mbuf), LocalAddress::from({}, {b, 2}));
    ASSERT_EQ(frame.kind, FrameKind::datagram);
    const RxPacket packet = received(mbuf, frame);
    EXPECT_EQ(as_text(packet.bytes), text);
    EXPECT_EQ(packet.from, (Endpoint{a, 1}));
    EXPECT_EQ(mbuf_of(packet.user_data), mbuf);
  }
  for (const TxPacket& tx_buffer : std::span(tx_buffers).first(32))
    rte_pktmbuf_free(mbuf_of(tx_buffer.user_data));
  EXPECT_EQ(rte_mempool_avail_count(pool), 63U);
  rte_mempool_free(pool);
}

}  // namespace

}  // namespace starling::io
