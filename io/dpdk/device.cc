#include "io/dpdk/device.h"

#include <rte_errno.h>
#include <rte_pause.h>

#include <algorithm>
#include <bit>
#include <csignal>
#include <fstream>
#include <thread>

#include "io/clock.h"
#include "io/errno_text.h"

namespace starling::io {

namespace {

constexpr std::uint16_t ring_packets = 1024;
constexpr unsigned cache_packets = 256;
constexpr std::uint16_t queues_fixed_max = 32;

bool is_tap(std::uint16_t number) {
  rte_eth_dev_info info{};
  return rte_eth_dev_info_get(number, &info) == 0 &&
         std::string_view(info.driver_name) == "net_tap";
}

std::vector<DeviceNumber> free_devices(bool tap) {
  const auto next = [](std::uint64_t from) {
    return rte_eth_find_next_owned_by(static_cast<std::uint16_t>(from), RTE_ETH_DEV_NO_OWNER);
  };
  std::vector<DeviceNumber> devices;
  for (std::uint64_t number = next(0); number < RTE_MAX_ETHPORTS; number = next(number + 1)) {
    const auto candidate = static_cast<std::uint16_t>(number);
    if (is_tap(candidate) == tap) devices.push_back(DeviceNumber{candidate});
  }
  return devices;
}

std::optional<unsigned> numa_node_of(std::uint16_t device, InterfaceIndex interface) {
  int node = rte_eth_dev_socket_id(device);
  // For a virtual device on a kernel interface, DPDK reports the node of the thread that created
  // it.
  if (const auto link = kernel_link(interface)) {
    if (!(std::ifstream("/sys/class/net/" + link->name + "/device/numa_node") >> node)) node = -1;
  }
  return node < 0 ? std::nullopt : std::optional(static_cast<unsigned>(node));
}

// Returns the device's mbuf pool, and creates it on first use. Pools are never freed, because
// another device's rings can still hold their mbufs and free them later. A reopened device finds
// its pool by name.
rte_mempool* pool_of(std::uint16_t device, const Device::Options& options, std::size_t queues,
                     std::size_t buffer_bytes, std::optional<unsigned> numa_node) {
  // Enough for full device rings, the packets that each shard holds, and one cache per shard plus
  // one. DPDK's optimal pool size is 2^n - 1.
  const std::size_t needed = queues * ring_packets + options.shards * options.packets_held_max +
                             (options.shards + 1) * cache_packets + Device::burst_max;
  const auto packets = static_cast<unsigned>(std::bit_ceil(needed) - 1);
  const std::string name = "starling_" + std::to_string(device) + "_" +
                           std::to_string(buffer_bytes) + "_" + std::to_string(packets);
  if (rte_mempool* const known = rte_mempool_lookup(name.c_str())) return known;
  const auto create = [&](int socket) {
    return rte_pktmbuf_pool_create(name.c_str(), packets, cache_packets, 0,
                                   static_cast<std::uint16_t>(buffer_bytes), socket);
  };
  rte_mempool* const near = numa_node ? create(static_cast<int>(*numa_node)) : nullptr;
  return near != nullptr ? near : create(SOCKET_ID_ANY);
}

}  // namespace

std::optional<DeviceNumber> Device::first_free(bool tap) {
  const std::vector<DeviceNumber> devices = free_devices(tap);
  return devices.empty() ? std::nullopt : std::optional(devices.front());
}

std::expected<DeviceNumber, std::string> Device::select(const std::string& name) {
  std::vector<DeviceNumber> devices = free_devices(false);
  if (devices.empty() && !name.empty()) devices = free_devices(true);
  if (devices.empty()) return std::unexpected("all DPDK devices are in use");
  if (name.empty() && devices.size() == 1) return devices.front();
  std::string listed;
  for (const DeviceNumber device : devices) {
    if (name_of(device) == name) return device;
    if (!listed.empty()) listed += ',';
    listed += name_of(device);
  }
  if (name.empty()) {
    return std::unexpected("DPDK has several devices; select one with -dpdk-device: available=" +
                           listed);
  }
  return std::unexpected("DPDK device not found: name=" + name + " available=" + listed);
}

std::expected<Device, std::string> Device::open(DeviceNumber number, const Options& options) {
  Device device(number);
  const std::string error = device.configure(options);
  if (error.empty()) return device;
  return std::unexpected("DPDK device " + device.name() + ": " + error);
}

std::string Device::configure(const Options& options) {
  const auto failed = [](const std::string& what, int result) {
    return what + ": " + errno_text(result < 0 ? -result : rte_errno);
  };
  if (const int result = rte_eth_dev_info_get(number_, &info_); result < 0) {
    return failed("get device info", result);
  }
  rte_eth_dev_owner owner{};
  rte_eth_dev_owner_new(&owner.id);
  std::snprintf(owner.name, sizeof owner.name, "starling");
  if (const int result = rte_eth_dev_owner_set(number_, &owner); result < 0) {
    return failed("take ownership", result);
  }
  owner_ = owner.id;
  // Drivers require a minimum data size, 2 KiB by default.
  const std::size_t buffer_bytes =
      RTE_PKTMBUF_HEADROOM +
      std::max<std::size_t>((options.tx_buffer_bytes + 63) / 64 * 64, RTE_MBUF_DEFAULT_DATAROOM);
  if (buffer_bytes > UINT16_MAX) {
    return "packets of " + std::to_string(options.tx_buffer_bytes) + " bytes do not fit in an mbuf";
  }
  rte_eth_conf conf{};
  constexpr std::uint64_t tx_offloads =
      RTE_ETH_TX_OFFLOAD_IPV4_CKSUM | RTE_ETH_TX_OFFLOAD_UDP_CKSUM;
  constexpr std::uint64_t rx_offloads =
      RTE_ETH_RX_OFFLOAD_IPV4_CKSUM | RTE_ETH_RX_OFFLOAD_UDP_CKSUM;
  offload_ = (info_.tx_offload_capa & tx_offloads) == tx_offloads;
  // Do not use receive checksum offload on a device that has a kernel interface. Packets from the
  // local kernel over a virtual link (veth) have incomplete checksums and would be rejected.
  verifies_ = info_.if_index == 0 && (info_.rx_offload_capa & rx_offloads) == rx_offloads;
  if (offload_) conf.txmode.offloads = tx_offloads;
  if (verifies_) conf.rxmode.offloads = rx_offloads;
  if (const int result = configure_queues(options.shards, conf); result < 0) {
    return failed("configure queues", result);
  }
  vlan_ = options.vlan;
  numa_node_ = numa_node_of(number_, interface());
  // net_af_xdp also keeps mbufs in a fill ring and a completion ring per queue.
  const std::size_t rings =
      (std::size_t{receive_queues_} + send_queues_) * (driver() == "net_af_xdp" ? 2 : 1);
  pool_ = pool_of(number_, options, rings, buffer_bytes, numa_node_);
  if (pool_ == nullptr) {
    return failed("allocate packet pool", 0) +
           "; reserve more huge pages, or raise the memory with -m MEGABYTES in -dpdk-args";
  }
  std::uint16_t rx_ring = ring_packets, tx_ring = ring_packets;
  rte_eth_dev_adjust_nb_rx_tx_desc(number_, &rx_ring, &tx_ring);
  const auto node = static_cast<unsigned>(memory_socket());
  for (std::uint16_t queue = 0; queue < receive_queues_; ++queue) {
    const int result = rte_eth_rx_queue_setup(number_, queue, rx_ring, node, nullptr, pool_);
    if (result < 0) return failed("set up receive queue " + std::to_string(queue), result);
  }
  for (std::uint16_t queue = 0; queue < send_queues_; ++queue) {
    const int result = rte_eth_tx_queue_setup(number_, queue, tx_ring, node, nullptr);
    if (result < 0) return failed("set up send queue " + std::to_string(queue), result);
  }
  const int result = rte_eth_dev_start(number_);
  if (result < 0) return failed("start device", result);
  started_ = true;
  if (driver().starts_with("net_af_")) sockets_ = DriverSockets::find(interface());
  // Neighbor solicitations go to a multicast address, which a device filters out by default.
  // Drivers without a filter receive all frames anyway.
  rte_eth_allmulticast_enable(number_);

  rte_ether_addr mac{};
  rte_eth_macaddr_get(number_, &mac);
  std::memcpy(mac_.octets.data(), mac.addr_bytes, mac_.octets.size());
  std::uint16_t mtu = 0;
  mtu_ = rte_eth_dev_get_mtu(number_, &mtu) == 0 && mtu > 0 ? mtu : 1500;
  return "";
}

int Device::configure_queues(std::uint32_t shards, rte_eth_conf& conf) {
  constexpr std::uint64_t fields = RTE_ETH_RSS_IP | RTE_ETH_RSS_UDP;
  const std::uint64_t spread_by = info_.flow_type_rss_offloads & fields;
  const auto clamp_queues = [](std::uint32_t needed, std::uint16_t available) {
    return static_cast<std::uint16_t>(
        std::clamp<std::uint32_t>(needed, 1, std::max<std::uint16_t>(available, 1)));
  };
  // A driver without RSS may distribute packets over every receive queue that it was created with,
  // so all of those queues must be polled.
  const bool fixed = spread_by == 0 && info_.max_rx_queues <= queues_fixed_max;
  receive_queues_ = clamp_queues(fixed ? info_.max_rx_queues : shards, info_.max_rx_queues);
  send_queues_ = info_.max_tx_queues >= shards ? static_cast<std::uint16_t>(shards) : 1;
  spreads_ = spread_by != 0 && receive_queues_ > 1;
  if (spreads_) {
    conf.rxmode.mq_mode = RTE_ETH_MQ_RX_RSS;
    conf.rx_adv_conf.rss_conf.rss_hf = spread_by;
  }
  const int result = rte_eth_dev_configure(number_, receive_queues_, send_queues_, &conf);
  if (result >= 0 || (receive_queues_ == 1 && send_queues_ == 1)) return result;
  // Some drivers reject the configuration that they advertise. Fall back to one queue pair.
  conf.rxmode.mq_mode = RTE_ETH_MQ_RX_NONE;
  conf.rx_adv_conf = {};
  receive_queues_ = send_queues_ = 1;
  spreads_ = false;
  return rte_eth_dev_configure(number_, 1, 1, &conf);
}

Device::~Device() {
  if (owner_ == no_owner) return;
  if (started_) rte_eth_dev_stop(number_);
  rte_eth_dev_owner_unset(number_, owner_);
}

std::string Device::name_of(DeviceNumber number) {
  const auto port = static_cast<std::uint16_t>(number);
  std::array<char, RTE_ETH_NAME_MAX_LEN> name{};
  if (rte_eth_dev_get_name_by_port(port, name.data()) != 0) return std::to_string(port);
  return name.data();
}

void Device::read_stats(TransportStats& stats) const {
  if (rte_eth_stats device{}; rte_eth_stats_get(number_, &device) == 0) {
    stats.device_missed = sockets_.missed(device.imissed);
    stats.device_no_buffer = device.rx_nombuf;
    stats.device_rx_errors = device.ierrors;
    stats.device_tx_errors = device.oerrors;
  }
  stats.link_up = link_up();
}

bool Device::link_up() const {
  rte_eth_link link{};
  if (rte_eth_link_get_nowait(number_, &link) == 0 && link.link_status != RTE_ETH_LINK_UP)
    return false;
  // Virtual devices report their link as up whatever the state of their kernel interface.
  if (interface() == InterfaceIndex::none) return true;
  const std::optional<KernelLink> kernel = kernel_link(interface());
  return kernel && kernel->running;
}

std::expected<void, std::string> Device::await_link(std::chrono::seconds at_most) const {
  if (driver() == "net_memif" || driver() == "net_vhost" || driver() == "net_virtio_user")
    return {};
  const Instant until = MonotonicClock::now() + at_most;
  while (!link_up()) {
    sigset_t pending;
    ::sigpending(&pending);
    if (::sigismember(&pending, SIGINT) == 1 || ::sigismember(&pending, SIGTERM) == 1)
      return std::unexpected("a signal ended the wait for the DPDK link: device=" + name());
    if (MonotonicClock::now() >= until) {
      return std::unexpected("DPDK link is down; check the cable and the switch port: device=" +
                             name() + " waited=" + std::to_string(at_most.count()) + "s");
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
  return {};
}

std::size_t Device::tag(std::span<rte_mbuf*> frames) const {
  std::size_t kept = 0;
  for (rte_mbuf* frame : frames) {
    frame->vlan_tci = vlan_;
    if (rte_vlan_insert(&frame) == 0) {
      frames[kept++] = frame;
    } else {
      rte_pktmbuf_free(frame);
    }
  }
  return kept;
}

std::size_t Device::untag(std::span<rte_mbuf*> frames) const {
  std::size_t kept = 0;
  for (rte_mbuf* const frame : frames) {
    const bool tagged = (frame->ol_flags & RTE_MBUF_F_RX_VLAN_STRIPPED) != 0 ||
                        (rte_pktmbuf_data_len(frame) >= ethernet_bytes + sizeof(rte_vlan_hdr) &&
                         rte_vlan_strip(frame) == 0);
    // The upper four bits are the priority and the drop eligibility.
    if (tagged && (frame->vlan_tci & 0xfff) == vlan_) {
      frames[kept++] = frame;
    } else {
      rte_pktmbuf_free(frame);
    }
  }
  return kept;
}

void Device::set_mac(const MacAddress& mac) {
  rte_ether_addr address{};
  std::memcpy(address.addr_bytes, mac.octets.data(), mac.octets.size());
  if (rte_eth_dev_default_mac_addr_set(number_, &address) == 0) mac_ = mac;
}

std::size_t Device::send(std::span<rte_mbuf*> packets, std::uint16_t queue) {
  if (vlan_ != 0) packets = packets.first(tag(packets));
  // On hardware, a full transmit ring drains within microseconds. If the packets are still not
  // accepted after this many attempts, the link is assumed to be down.
  constexpr int tries_max = 16;
  std::size_t sent = 0;
  for (int tries = 0; sent < packets.size() && tries < tries_max; ++tries) {
    const std::uint16_t took = rte_eth_tx_burst(number_, queue, packets.data() + sent,
                                                static_cast<std::uint16_t>(packets.size() - sent));
    if (took == 0) rte_pause();
    sent += took;
  }
  if (sent < packets.size()) {
    rte_pktmbuf_free_bulk(packets.data() + sent, static_cast<unsigned>(packets.size() - sent));
  }
  return sent;
}

}  // namespace starling::io
