// DpdkDatagrams: sends and receives one shard's UDP datagrams on a DPDK device, in bursts.
//
// Received datagrams are views into mbufs, DPDK's packet buffers. Transmit buffers are mbufs with
// headroom for the headers, which are written when the packet is sent. If a kernel interface holds
// the node's address, next hops come from the RouteTable, and the KernelPath carries the datagrams
// that the table does not cover. Otherwise up to `send_slots` packets can wait for built-in
// neighbor resolution.
//
// Received frames that are not this node's datagrams go to the kernel through the exception path
// (exception_path.h). Without one, they are dropped, after built-in neighbor resolution has read
// any ARP and neighbor discovery frames. A packet socket device needs no exception path, because
// the kernel receives its own copy of each frame. Nor does AF_XDP; see xdp_filter.h.
//
// Owned by DpdkTransport and used only by the shard's thread. Never blocks. io/transport.h
// documents the overrides.
#pragma once

#include <memory>
#include <vector>

#include "io/dpdk/kernel_path.h"
#include "io/dpdk/neighbours.h"
#include "io/dpdk/shared_device.h"
#include "io/transport.h"
#include "io/transport_options.h"

namespace starling::io {

class DpdkDatagrams final : public DatagramTransport {
 public:
  // Returns the device options that all shards of a node with these `options` need.
  static Device::Options device_options(const TransportOptions& options);
  // Creates the datagram half for shard `options.shard` on `shared`. `bound` is the local address,
  // the same one that the kernel's TCP listener uses. `kernel` is the UDP socket on that address;
  // without it, datagrams that need the kernel are dropped and counted. `counters` and `kernel`
  // must outlive the result. Returns an error if `bound` is a wildcard and the device has no kernel
  // interface, or if the RouteMonitor cannot start.
  static std::expected<std::unique_ptr<DpdkDatagrams>, std::string> create(
      const TransportOptions& options, const Endpoint& bound, std::shared_ptr<SharedDevice> shared,
      TransportCounters& counters, DatagramTransport* kernel = nullptr);
  // Opens `device` for a single-shard node, with `tap` as the exception path if given. Also returns
  // an error if a device cannot be opened.
  static std::expected<std::unique_ptr<DpdkDatagrams>, std::string> create(
      const TransportOptions& options, const Endpoint& bound, DeviceNumber device,
      std::optional<DeviceNumber> tap, TransportCounters& counters);
  ~DpdkDatagrams() override;

  std::size_t receive(std::span<RxPacket> burst) override;
  void release(std::span<const RxPacket> burst) override;
  std::size_t borrow(std::span<TxPacket> tx_buffers) override;
  void send(std::span<const TxPacket> filled) override;

  // Polls the device and the exception path once, and retries the packets that wait for a next hop.
  // Returns true if any frame arrived or datagrams are waiting for receive().
  bool gather();
  // Returns true if packets wait for neighbor resolution. The caller should call gather() soon.
  bool searching() const { return waiting_packets_ > 0; }

  // Describes the setup for the startup log: "net_af_packet0 (net_af_packet), kernel neighbor
  // resolution".
  std::string text() const;
  // Returns the main device. Thread-safe.
  const Device& device() const { return shared_->device(); }
  // Calls SharedDevice::read_stats() if this is shard 0. Thread-safe.
  void read_stats(TransportStats& stats) const {
    if (shard_ == 0) shared_->read_stats(stats);
  }

 private:
  struct Waiting {
    rte_mbuf* mbuf;
    Endpoint to;
    std::size_t bytes;
  };

  DpdkDatagrams(const TransportOptions& options, const Endpoint& bound,
                std::shared_ptr<SharedDevice> shared, TransportCounters& counters);
  void take(std::span<rte_mbuf*> packets);
  void on_discovery(Instant now, rte_mbuf* mbuf);
  void drain_discoveries();
  void send_routed(std::span<const TxPacket> filled);
  void send_on_link(std::span<const TxPacket> filled);
  void send_requests();
  void send_waiting(Instant now);
  // Writes the headers and adds the packet to the outgoing burst, which is flushed when full.
  void stage(rte_mbuf* mbuf, std::size_t bytes, const Endpoint& to, const NextHop& hop);
  void flush();
  void send_or_wait(Instant now, rte_mbuf* mbuf, std::size_t bytes, const Endpoint& to);
  void drop(rte_mbuf* mbuf);
  bool reachable(const IpAddress& to) const;
  void send_raw(std::size_t bytes, rte_mbuf* mbuf);

  TransportCounters* counters_;
  std::size_t receive_slots_, send_slots_, datagram_bytes_max_;
  Endpoint bound_;
  std::shared_ptr<SharedDevice> shared_;
  std::uint32_t shard_;
  LocalAddress local_;
  bool kernel_reassembles_;               // see may_be_reassembled()
  std::optional<Neighbours> neighbours_;  // set if and only if routes_ is null
  const RouteMonitor* routes_ = nullptr;
  RouteMonitor::View route_view_;
  RouteCache route_cache_;
  std::unique_ptr<KernelPath> kernel_;

  std::array<RxPacket, Device::burst_max> arrived_;
  std::size_t arrived_packets_ = 0, arrived_taken_ = 0;
  bool more_ = false;  // the last receive burst was full
  std::size_t held_ = 0, lent_ = 0;
  std::array<rte_mbuf*, Device::burst_max> outgoing_;
  std::size_t outgoing_packets_ = 0;
  std::vector<Waiting> waiting_;
  std::size_t waiting_packets_ = 0;
  Instant waiting_retry_at_{};
};

}  // namespace starling::io
