// Device: exclusive use of one DPDK Ethernet device, configured with queues for the shards and
// started.
//
// The destructor stops and releases the device, which can then be opened again. Any thread may open
// a device after EAL has started. Each queue must be used by one thread only; shared_device.h
// assigns queues to shards.
#pragma once

#include <rte_ethdev.h>
#include <rte_mbuf.h>
#include <rte_mempool.h>

#include <expected>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "io/dpdk/driver_sockets.h"
#include "io/dpdk/headers.h"
#include "io/dpdk/rtnetlink.h"
#include "io/transport.h"

namespace starling::io {

// A DPDK port id.
enum class DeviceNumber : std::uint16_t {};

class Device {
 public:
  // Maximum packets per receive() call. Some drivers return no more than this in one call.
  static constexpr std::size_t burst_max = 32;

  // Settings for open().
  struct Options {
    std::size_t tx_buffer_bytes = 2048;   // payload capacity of an mbuf, after its headroom
    std::size_t packets_held_max = 1024;  // maximum mbufs that each shard holds at a time
    std::uint32_t shards = 1;             // number of threads that need their own queues
    // If not 0, send() tags each frame with this IEEE 802.1Q VLAN, and receive() returns only the
    // frames of this VLAN, without their tag.
    std::uint16_t vlan = 0;
  };

  // Returns the first device that has no owner, or nullopt. Considers only TAP devices if `tap` is
  // true, and only other devices otherwise.
  static std::optional<DeviceNumber> first_free(bool tap);
  // Returns the free device called `name`. If `name` is empty, returns the only free device other
  // than a TAP device. The error lists the candidates.
  static std::expected<DeviceNumber, std::string> select(const std::string& name);
  // Returns DPDK's name of device `number`, or its port id as text if the name is unavailable.
  static std::string name_of(DeviceNumber number);
  // Takes ownership of device `number`, sets up its queues and packet pool, and starts it. The
  // error names the device and the step that failed.
  static std::expected<Device, std::string> open(DeviceNumber number, const Options& options);

  Device(Device&& other) noexcept
      : number_(other.number_),
        owner_(std::exchange(other.owner_, no_owner)),
        pool_(other.pool_),
        info_(other.info_),
        mac_(other.mac_),
        mtu_(other.mtu_),
        vlan_(other.vlan_),
        numa_node_(other.numa_node_),
        sockets_(std::move(other.sockets_)),
        started_(other.started_),
        receive_queues_(other.receive_queues_),
        send_queues_(other.send_queues_),
        spreads_(other.spreads_),
        offload_(other.offload_),
        verifies_(other.verifies_) {}
  Device& operator=(Device&&) = delete;
  ~Device();

  // Stores packets from `queue` at the front of `packets` and returns their number. The caller owns
  // the mbufs. `packets` should have at most burst_max entries.
  std::size_t receive(std::span<rte_mbuf*> packets, std::uint16_t queue = 0) {
    const std::size_t got = rte_eth_rx_burst(number_, queue, packets.data(),
                                             static_cast<std::uint16_t>(packets.size()));
    return vlan_ == 0 ? got : untag(packets.first(got));
  }
  // Sends `packets` on `queue` and takes ownership of all of them. Returns the number that the
  // device accepted; the rest are freed.
  std::size_t send(std::span<rte_mbuf*> packets, std::uint16_t queue = 0);

  // Returns the number of receive queues, which can differ from the number of shards. Every queue
  // must be polled.
  std::uint32_t receive_queues() const { return receive_queues_; }
  // Returns the number of send queues: one per shard, or one in total.
  std::uint32_t send_queues() const { return send_queues_; }
  // Returns true if the device distributes received packets over its queues by receive-side scaling
  // (RSS).
  bool spreads() const { return spreads_; }

  // Returns the device's mbuf pool, which is never freed.
  rte_mempool* pool() const { return pool_; }
  // Returns the device's MAC address.
  const MacAddress& mac() const { return mac_; }
  // Sets the MAC address, so that a TAP device can use that of the main device. Keeps the old
  // address if the driver rejects the change.
  void set_mac(const MacAddress& mac);
  // Returns the maximum size of an IP packet in bytes; 1500 if the driver reports none.
  std::size_t mtu() const { return mtu_; }
  // Returns the kernel interface that the device uses or creates, or InterfaceIndex::none.
  InterfaceIndex interface() const { return InterfaceIndex{info_.if_index}; }
  // Returns the driver's name, such as "net_af_packet".
  std::string_view driver() const { return info_.driver_name; }
  // Returns the device's name.
  std::string name() const { return name_of(DeviceNumber{number_}); }
  // Returns true if the kernel receives its own copy of each frame, as with a packet socket.
  bool kernel_gets_copies() const { return driver() == "net_af_packet"; }
  // Returns the NUMA node of the NIC, or nullopt if it is unknown. The pool and the queues are on
  // that node if DPDK has memory there.
  std::optional<unsigned> numa_node() const { return numa_node_; }
  // Returns DPDK's socket id for memory that is used together with the pool.
  int memory_socket() const { return pool_->socket_id; }
  // Blocks until the link is up. Returns an error after `at_most`, or once a blocked SIGINT or
  // SIGTERM is pending. Does not wait for memif or vhost, whose peer may start later.
  std::expected<void, std::string> await_link(std::chrono::seconds at_most) const;
  // Sets the device fields and the link state in `stats`. Any thread may call it, one at a time.
  void read_stats(TransportStats& stats) const;
  // Returns where the checksums of outgoing packets are computed.
  Checksums checksums() const { return offload_ ? Checksums::hardware : Checksums::software; }
  // Returns true if the hardware verifies checksums and flags the result in received mbufs.
  bool verifies() const { return verifies_; }

 private:
  static constexpr std::uint64_t no_owner = RTE_ETH_DEV_NO_OWNER;

  explicit Device(DeviceNumber number) : number_(static_cast<std::uint16_t>(number)) {}
  std::string configure(const Options& options);
  bool link_up() const;
  // Both move the usable frames to the front, free the others, and return the number of the former.
  std::size_t tag(std::span<rte_mbuf*> frames) const;
  std::size_t untag(std::span<rte_mbuf*> frames) const;
  // Returns 0, or DPDK's negative error code.
  int configure_queues(std::uint32_t shards, rte_eth_conf& conf);

  std::uint16_t number_;
  std::uint64_t owner_ = no_owner;
  rte_mempool* pool_ = nullptr;
  rte_eth_dev_info info_{};
  MacAddress mac_;
  std::size_t mtu_ = 0;
  std::uint16_t vlan_ = 0;
  std::optional<unsigned> numa_node_;
  mutable DriverSockets sockets_;
  bool started_ = false;
  std::uint16_t receive_queues_ = 1, send_queues_ = 1;
  bool spreads_ = false;
  bool offload_ = false;
  bool verifies_ = false;
};

}  // namespace starling::io
