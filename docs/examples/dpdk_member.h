// The common parts of the DPDK examples: IPv4 framing, a device, and a polled node that reads and
// writes mbufs in place.
#pragma once

#include <rte_arp.h>
#include <rte_cycles.h>
#include <rte_eth_ring.h>
#include <rte_ethdev.h>
#include <rte_ip.h>
#include <rte_udp.h>

#include <array>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <optional>

#include <starling/starling.hpp>

namespace example {

constexpr uint16_t burst_max = 32;
// Times are in nanoseconds.
constexpr uint64_t millisecond = 1'000'000, second = 1'000 * millisecond, never = UINT64_MAX;

inline uint64_t now_ns() {
  static const double cycle_ns = 1e9 / static_cast<double>(rte_get_tsc_hz());
  return static_cast<uint64_t>(static_cast<double>(rte_rdtsc()) * cycle_ns);
}

inline void require(bool condition, const char* error) {
  if (!condition) rte_exit(1, "%s\n", error);
}
template <class T>
T checked(starling::Result<T> result) {
  if (!result) rte_exit(1, "%s\n", result.error().message.c_str());
  return std::move(*result);
}

// An IPv4 address and a port, in host byte order.
struct Endpoint {
  uint32_t ip = 0;
  uint16_t port = 0;

  bool operator==(const Endpoint&) const = default;
  // Returns port 0 for an IPv6 address.
  static Endpoint from(const starling_address& at) {
    if (std::memcmp(at.ip, Endpoint().address().ip, 12) != 0) return {};
    return {RTE_IPV4(at.ip[12], at.ip[13], at.ip[14], at.ip[15]), at.port};
  }
  starling_address address() const {
    starling_address at{.ip = {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff}, .port = port};
    const uint32_t bytes = htonl(ip);
    std::memcpy(at.ip + 12, &bytes, sizeof bytes);
    return at;
  }
  std::string text() const {
    const starling_address at = address();
    char buffer[STARLING_ADDRESS_TEXT_BYTES];
    starling_address_format(&at, buffer, sizeof buffer);
    return buffer;
  }
};

// A view of a UDP frame.
struct Datagram {
  rte_ether_hdr* ether;
  rte_ipv4_hdr* ip;
  rte_udp_hdr* udp;

  Endpoint from() const { return {ntohl(ip->src_addr), ntohs(udp->src_port)}; }
  Endpoint to() const { return {ntohl(ip->dst_addr), ntohs(udp->dst_port)}; }
};

// Returns nullopt unless the frame holds a complete IPv4 datagram.
inline std::optional<Datagram> datagram_in(rte_mbuf* mbuf) {
  auto* const ether = rte_pktmbuf_mtod(mbuf, rte_ether_hdr*);
  auto* const ip = reinterpret_cast<rte_ipv4_hdr*>(ether + 1);
  if (mbuf->data_len < sizeof *ether + sizeof *ip ||
      ntohs(ether->ether_type) != RTE_ETHER_TYPE_IPV4)
    return {};
  const size_t header = rte_ipv4_hdr_len(ip), total = ntohs(ip->total_length);
  const bool fragment =
      ntohs(ip->fragment_offset) & (RTE_IPV4_HDR_MF_FLAG | RTE_IPV4_HDR_OFFSET_MASK);
  if (ip->version_ihl >> 4 != 4 || ip->next_proto_id != IPPROTO_UDP || fragment ||
      header < sizeof *ip || total < header + sizeof(rte_udp_hdr) ||
      sizeof *ether + total > mbuf->data_len || rte_raw_cksum(ip, header) != 0xffff)
    return {};
  auto* const udp = rte_pktmbuf_mtod_offset(mbuf, rte_udp_hdr*, sizeof *ether + header);
  if (ntohs(udp->dgram_len) != total - header) return {};
  return Datagram{ether, ip, udp};
}

struct Route {
  rte_ether_addr from_mac, to_mac;
  Endpoint from, to;
};

// The default headroom of an mbuf holds all headers.
template <class Header>
Header* prepend(rte_mbuf* mbuf) {
  char* const bytes = rte_pktmbuf_prepend(mbuf, sizeof(Header));
  require(bytes != nullptr, "an mbuf has too little headroom");
  return new (bytes) Header{};
}

// Turns the payload in `mbuf` into a UDP frame.
inline rte_mbuf* add_headers(rte_mbuf* mbuf, const Route& route) {
  auto* const udp = prepend<rte_udp_hdr>(mbuf);
  *udp = {htons(route.from.port), htons(route.to.port), htons(mbuf->data_len), 0};
  auto* const ip = prepend<rte_ipv4_hdr>(mbuf);
  ip->version_ihl = RTE_IPV4_VHL_DEF;
  ip->total_length = htons(mbuf->data_len);
  ip->fragment_offset = htons(RTE_IPV4_HDR_DF_FLAG);
  ip->time_to_live = 64;
  ip->next_proto_id = IPPROTO_UDP;
  ip->src_addr = htonl(route.from.ip);
  ip->dst_addr = htonl(route.to.ip);
  ip->hdr_checksum = rte_ipv4_cksum(ip);
  udp->dgram_cksum = rte_ipv4_udptcp_cksum(ip, udp);
  *prepend<rte_ether_hdr>(mbuf) = {route.to_mac, route.from_mac, htons(RTE_ETHER_TYPE_IPV4)};
  return mbuf;
}

// Returns nullptr unless the frame is ARP for IPv4.
inline const rte_arp_hdr* arp_in(const rte_mbuf* mbuf) {
  const auto* const ether = rte_pktmbuf_mtod(mbuf, const rte_ether_hdr*);
  const auto* const arp = reinterpret_cast<const rte_arp_hdr*>(ether + 1);
  const bool valid = mbuf->data_len >= sizeof *ether + sizeof *arp &&
                     ntohs(ether->ether_type) == RTE_ETHER_TYPE_ARP &&
                     ntohs(arp->arp_protocol) == RTE_ETHER_TYPE_IPV4 && arp->arp_hlen == 6 &&
                     arp->arp_plen == 4;
  return valid ? arp : nullptr;
}

// A started device with one queue.
class Device {
 public:
  Device(int id, rte_mempool* pool) : id_(static_cast<uint16_t>(id)), pool_(pool) {
    const rte_eth_conf conf{};
    require(rte_eth_dev_configure(id_, 1, 1, &conf) == 0 &&
                rte_eth_rx_queue_setup(id_, 0, 512, 0, nullptr, pool) == 0 &&
                rte_eth_tx_queue_setup(id_, 0, 512, 0, nullptr) == 0 &&
                rte_eth_dev_start(id_) == 0 && rte_eth_macaddr_get(id_, &mac_) == 0,
            "failed to start the device");
  }
  // Returns two devices that rings connect to each other.
  static std::array<Device, 2> pair(rte_mempool* pool) {
    rte_ring* const a = rte_ring_create("a", 1024, SOCKET_ID_ANY, RING_F_SP_ENQ | RING_F_SC_DEQ);
    rte_ring* const b = rte_ring_create("b", 1024, SOCKET_ID_ANY, RING_F_SP_ENQ | RING_F_SC_DEQ);
    require(a != nullptr && b != nullptr, "failed to create a ring");
    return {Device(rte_eth_from_rings("near", &a, 1, &b, 1, 0), pool),
            Device(rte_eth_from_rings("far", &b, 1, &a, 1, 0), pool)};
  }

  const rte_ether_addr& mac() const { return mac_; }
  rte_mempool* pool() const { return pool_; }
  uint64_t dropped() const { return dropped_; }

  // The caller owns the mbufs. The span is valid until the next call.
  std::span<rte_mbuf*> receive() {
    return {received_.data(), rte_eth_rx_burst(id_, 0, received_.data(), burst_max)};
  }
  // Queues `mbuf` until flush(), or until a burst is full.
  void send(rte_mbuf* mbuf) {
    queue_[queued_++] = mbuf;
    if (queued_ == burst_max) flush();
  }
  void flush() {
    if (queued_ == 0) return;
    const uint16_t sent = rte_eth_tx_burst(id_, 0, queue_.data(), queued_);
    for (uint16_t i = sent; i < queued_; ++i, ++dropped_) rte_pktmbuf_free(queue_[i]);
    queued_ = 0;
  }
  void send_arp(uint16_t opcode, const rte_arp_ipv4& data) {
    rte_mbuf* const mbuf = rte_pktmbuf_alloc(pool_);
    if (mbuf == nullptr) return;
    *prepend<rte_arp_hdr>(mbuf) = {
        htons(RTE_ARP_HRD_ETHER), htons(RTE_ETHER_TYPE_IPV4), 6, 4, htons(opcode), data};
    *prepend<rte_ether_hdr>(mbuf) = {data.arp_tha, mac_, htons(RTE_ETHER_TYPE_ARP)};
    send(mbuf);
  }
  void answer(const rte_arp_hdr& arp) {
    if (ntohs(arp.arp_opcode) != RTE_ARP_OP_REQUEST) return;
    send_arp(RTE_ARP_OP_REPLY,
             {mac_, arp.arp_data.arp_tip, arp.arp_data.arp_sha, arp.arp_data.arp_sip});
  }

 private:
  uint16_t id_, queued_ = 0;
  rte_mempool* pool_;
  rte_ether_addr mac_{};
  std::array<rte_mbuf*, burst_max> received_{}, queue_{};
  uint64_t dropped_ = 0;
};

// A cluster member that uses only UDP.
class Member {
 public:
  // Returns the settings that each such member needs.
  static starling::Config config(const std::string& name, Endpoint own) {
    starling::Config settings;
    settings.set("node_name", name).set("advertise", own.text()).set("retry_interval", "1s");
    settings.set("disable_streams", "true").set("disable_grouped_sends", "true");
    return settings;
  }
  Member(const starling::Config& settings, rte_mempool* pool, uint64_t now)
      : node_(checked(starling::PolledNode::create(settings, now))), pool_(pool) {
    rx_.reserve(rx_max);
    tx_.reserve(tx_max);
  }
  ~Member() {
    for (const starling_rx& packet : rx_) rte_pktmbuf_free(mbuf_of(packet.user_data));
    for (const starling_tx& packet : tx_) rte_pktmbuf_free(mbuf_of(packet.user_data));
  }

  // Takes ownership of `mbuf`. Drops it if the node has a backlog, so that other traffic never
  // waits.
  void receive(rte_mbuf* mbuf, const Datagram& datagram) {
    if (rx_.size() == rx_max) return rte_pktmbuf_free(mbuf);
    rx_.push_back({.from = datagram.from().address(),
                   .bytes = datagram.udp + 1,
                   .length = ntohs(datagram.udp->dgram_len) - sizeof(rte_udp_hdr),
                   .user_data = reinterpret_cast<uintptr_t>(mbuf)});
  }
  bool due(uint64_t now) const { return !rx_.empty() || now >= poll_at_; }

  // Calls `send(mbuf, to)`, which takes ownership, for each outgoing payload. Returns a burst of
  // events, which is valid until the next call.
  template <class Send>
  std::span<const starling_event> poll(uint64_t now, Send&& send) {
    while (tx_.size() < tx_max) {
      rte_mbuf* const mbuf = rte_pktmbuf_alloc(pool_);
      if (mbuf == nullptr) return {};
      tx_.push_back({.buffer = rte_pktmbuf_mtod(mbuf, void*),
                     .capacity = rte_pktmbuf_tailroom(mbuf),
                     .user_data = reinterpret_cast<uintptr_t>(mbuf)});
    }
    const starling_budget budget{.clock = [](void*) { return now_ns(); },
                                 .until = now_ns() + poll_ns_max};
    const starling_poll_result result = checked(node_.poll(now, rx_, tx_, budget));
    for (size_t i = 0; i < result.rx_consumed; ++i) rte_pktmbuf_free(mbuf_of(rx_[i].user_data));
    rx_.erase(rx_.begin(), rx_.begin() + static_cast<ptrdiff_t>(result.rx_consumed));
    for (const starling_tx& packet : std::span(tx_).first(result.tx_count)) {
      rte_mbuf* const mbuf = mbuf_of(packet.user_data);
      rte_pktmbuf_append(mbuf, static_cast<uint16_t>(packet.length));
      const Endpoint to = Endpoint::from(packet.to);
      to.port != 0 ? send(mbuf, to) : rte_pktmbuf_free(mbuf);
    }
    tx_.erase(tx_.begin(), tx_.begin() + static_cast<ptrdiff_t>(result.tx_count));
    const auto events = checked(node_.next_events(events_));
    poll_at_ = events.empty() ? node_.deadline_ns() : 0;
    return events;
  }

  // Also schedules a poll, because a request can make the deadline earlier.
  starling::PolledNode& node() {
    poll_at_ = 0;
    return node_;
  }

 private:
  static constexpr size_t rx_max = 8 * burst_max, tx_max = 64;
  static constexpr uint64_t poll_ns_max = 20'000;  // 300 minimum-size frames at 10 Gbit/s

  static rte_mbuf* mbuf_of(uintptr_t user_data) { return reinterpret_cast<rte_mbuf*>(user_data); }

  starling::PolledNode node_;
  rte_mempool* const pool_;
  std::vector<starling_rx> rx_;
  std::vector<starling_tx> tx_;
  std::array<starling_event, 8> events_;  // few, because packets wait while the caller handles them
  uint64_t poll_at_ = 0;
};

}  // namespace example
