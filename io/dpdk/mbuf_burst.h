// Converts between DPDK mbufs and a shard's packets. The functions keep no state, and any thread
// that may use the pool may call them.
#pragma once

#include <rte_mbuf.h>

#include <span>

#include "core/api/packets.h"
#include "io/dpdk/headers.h"

namespace starling::io {

// Returns the mbuf behind the `user_data` of a packet from received() or lend_mbufs().
inline rte_mbuf* mbuf_of(std::uintptr_t user_data) {
  return reinterpret_cast<rte_mbuf*>(user_data);  // NOLINT: user_data holds an mbuf pointer
}
// Returns the `user_data` value that stands for `mbuf`.
inline std::uintptr_t user_data_of(rte_mbuf* mbuf) {
  return reinterpret_cast<std::uintptr_t>(mbuf);
}

// Returns a view of the first segment of `mbuf`. A gossip packet fits in one segment.
inline Bytes frame_of(const rte_mbuf* mbuf) {
  return {rte_pktmbuf_mtod(mbuf, const std::byte*), rte_pktmbuf_data_len(mbuf)};
}

// Returns the RxPacket for `frame`, a datagram parsed from `mbuf`. The caller still owns the mbuf
// and must keep it until the shard has consumed the packet. The shard decrypts in place, so copy a
// shared mbuf first.
inline RxPacket received(rte_mbuf* mbuf, const Frame& frame) {
  return {.from = frame.from, .bytes = frame.payload, .user_data = user_data_of(mbuf)};
}

// Allocates mbufs from `pool` as empty transmit buffers at the front of `tx_buffers`, and returns
// their number. Allocation is all-or-nothing per batch of 32. The caller owns the mbufs. Each
// buffer starts after the mbuf's headroom, which must hold headers_bytes_max.
inline std::size_t lend_mbufs(rte_mempool* pool, std::span<TxPacket> tx_buffers) {
  static_assert(RTE_PKTMBUF_HEADROOM >= headers_bytes_max);
  std::size_t lent = 0;
  while (lent < tx_buffers.size()) {
    std::array<rte_mbuf*, 32> mbufs;
    const auto requested = static_cast<unsigned>(std::min(mbufs.size(), tx_buffers.size() - lent));
    if (rte_pktmbuf_alloc_bulk(pool, mbufs.data(), requested) != 0) break;
    for (rte_mbuf* const mbuf : std::span(mbufs).first(requested)) {
      tx_buffers[lent++] = {
          .to = {},
          .buffer = {rte_pktmbuf_mtod(mbuf, std::byte*), rte_pktmbuf_tailroom(mbuf)},
          .bytes = 0,
          .user_data = user_data_of(mbuf)};
    }
  }
  return lent;
}

// Completes an mbuf from lend_mbufs() that holds a payload of `bytes` bytes: sets its length and
// prepends the headers for `route`. With Checksums::hardware, also sets the offload flags.
inline void finish_mbuf(rte_mbuf* mbuf, std::size_t bytes, const DatagramRoute& route,
                        Checksums checksums = Checksums::software) {
  const std::size_t headers = headers_bytes(route.destination);
  rte_pktmbuf_append(mbuf, static_cast<std::uint16_t>(bytes));
  auto* const start =
      reinterpret_cast<std::byte*>(rte_pktmbuf_prepend(mbuf, static_cast<std::uint16_t>(headers)));
  CHECK(start != nullptr);
  write_headers({start, headers + bytes}, route, checksums);
  if (checksums == Checksums::software) return;
  const bool ipv4 = route.destination.bytes().size() == 4;
  mbuf->l2_len = ethernet_bytes;
  mbuf->l3_len = (ipv4 ? ipv4_bytes : ipv6_bytes) & 0xff;  // the field has nine bits
  mbuf->ol_flags |= RTE_MBUF_F_TX_UDP_CKSUM |
                    (ipv4 ? RTE_MBUF_F_TX_IPV4 | RTE_MBUF_F_TX_IP_CKSUM : RTE_MBUF_F_TX_IPV6);
}

}  // namespace starling::io
