#include "io/dpdk/shared_device.h"

#include <atomic>

namespace starling::io {

namespace {

// Capacity of the ring to shard 0. It must hold the frames that the other shards send while shard 0
// sleeps, which is at most 1 ms.
constexpr unsigned outgoing_frames = 2048;
constexpr unsigned kernel_frames = 512;
// Capacity of each shard's ring for ARP and neighbor discovery frames. If a reply is lost to an
// overflow, the shard repeats its request.
constexpr unsigned discovery_frames = 64;
// Maximum bursts per pump(), so that a flood cannot stall shard 0.
constexpr int moved_bursts_max = 8;

}  // namespace

SharedDevice::Frames::~Frames() {
  if (ring_ == nullptr) return;
  std::array<rte_mbuf*, Device::burst_max> frames;
  while (const std::size_t left = take(frames)) {
    rte_pktmbuf_free_bulk(frames.data(), static_cast<unsigned>(left));
  }
  rte_ring_free(ring_);
}

bool SharedDevice::Frames::create(unsigned frames, const Device& near) {
  // DPDK requires a unique ring name. Nothing looks these rings up by name.
  static std::atomic<unsigned> number = 0;
  const std::string name =
      "starling_ring_" + std::to_string(number.fetch_add(1, std::memory_order_relaxed));
  ring_ = rte_ring_create(name.c_str(), frames, near.memory_socket(), RING_F_SC_DEQ);
  return ring_ != nullptr;
}

std::size_t SharedDevice::Frames::put(std::span<rte_mbuf*> frames) {
  return rte_ring_enqueue_burst(ring_, reinterpret_cast<void**>(frames.data()),
                                static_cast<unsigned>(frames.size()), nullptr);
}

std::size_t SharedDevice::Frames::take(std::span<rte_mbuf*> frames) {
  return rte_ring_dequeue_burst(ring_, reinterpret_cast<void**>(frames.data()),
                                static_cast<unsigned>(frames.size()), nullptr);
}

std::expected<std::shared_ptr<SharedDevice>, std::string> SharedDevice::open(
    DeviceNumber number, std::optional<DeviceNumber> tap, const Device::Options& options) {
  auto device = Device::open(number, options);
  if (!device) return std::unexpected(std::move(device.error()));
  if (options.vlan != 0 && !tap && device->interface() != InterfaceIndex::none) {
    return std::unexpected("DPDK device " + device->name() +
                           ": -dpdk-vlan requires a TAP device for the kernel's traffic; add one, "
                           "or use a VLAN interface of the kernel instead");
  }
  std::shared_ptr<SharedDevice> shared(new SharedDevice(std::move(*device), options.shards));
  if (tap) {
    auto path = Device::open(*tap, {});
    if (!path) return std::unexpected(std::move(path.error()));
    shared->exception_path_.emplace(std::move(*path), shared->device_);
  }
  if (options.shards == 1) return shared;
  bool made = shared->outgoing_.create(outgoing_frames, shared->device_);
  made = made && shared->for_kernel_.create(kernel_frames, shared->device_);
  for (std::uint32_t shard = 0; made && shard < options.shards; ++shard) {
    made = shared->discoveries_.emplace_back().create(discovery_frames, shared->device_);
  }
  if (!made) {
    return std::unexpected("DPDK device " + shared->device_.name() +
                           ": cannot allocate the rings between shards");
  }
  return shared;
}

SharedDevice::~SharedDevice() = default;

std::expected<const RouteMonitor*, std::string> SharedDevice::routes(const LocalAddress& local) {
  if (routes_) return routes_.get();
  auto started = RouteMonitor::start({.local = local,
                                      .interface = interface(),
                                      .mtu_max = static_cast<std::uint32_t>(device_.mtu())});
  if (!started) return std::unexpected(std::move(started.error()));
  routes_ = std::move(*started);
  return routes_.get();
}

void SharedDevice::read_stats(TransportStats& stats) const {
  // Pairs with the addition in count_unforwarded().
  stats.forward_failed = forward_failed_.load(std::memory_order_relaxed);
  if (exception_path_) stats.forward_failed += exception_path_->dropped();
  const std::lock_guard lock(stats_mutex_);
  device_.read_stats(stats);
}

void SharedDevice::count_unforwarded(std::size_t frames) {
  // Pairs with the load in read_stats().
  if (frames > 0) forward_failed_.fetch_add(frames, std::memory_order_relaxed);
}

std::size_t SharedDevice::receive(std::uint32_t shard, std::span<rte_mbuf*> packets) {
  std::size_t got = 0;
  for (std::uint32_t queue = shard; queue < device_.receive_queues() && got < packets.size();
       queue += shards_) {
    got += device_.receive(packets.subspan(got), static_cast<std::uint16_t>(queue));
  }
  return got;
}

std::size_t SharedDevice::send(std::uint32_t shard, std::span<rte_mbuf*> packets) {
  if (sends_itself(shard)) return device_.send(packets, static_cast<std::uint16_t>(shard));
  const std::size_t sent = outgoing_.put(packets);
  if (sent < packets.size()) {
    rte_pktmbuf_free_bulk(packets.data() + sent, static_cast<unsigned>(packets.size() - sent));
  }
  return sent;
}

void SharedDevice::to_kernel(std::uint32_t shard, std::span<rte_mbuf*> packets) {
  if (shard == 0) return exception_path_->up(packets);
  const std::size_t put = for_kernel_.put(packets);
  if (put < packets.size()) {
    count_unforwarded(packets.size() - put);
    rte_pktmbuf_free_bulk(packets.data() + put, static_cast<unsigned>(packets.size() - put));
  }
}

std::size_t SharedDevice::pump() {
  std::size_t moved = exception_path_ ? exception_path_->pump() : 0;
  if (shards_ == 1) return moved;
  std::array<rte_mbuf*, Device::burst_max> frames;
  for (int bursts = 0; bursts < moved_bursts_max; ++bursts) {
    const std::size_t got = outgoing_.take(frames);
    if (got > 0) count_unforwarded(got - device_.send(std::span(frames).first(got), 0));
    const std::size_t up = for_kernel_.take(frames);
    if (up > 0) exception_path_->up(std::span(frames).first(up));
    moved += got + up;
    if (got + up == 0) break;
  }
  return moved;
}

void SharedDevice::share_discovery(std::uint32_t shard, rte_mbuf* frame) {
  for (std::uint32_t other = 0; other < discoveries_.size(); ++other) {
    if (other == shard) continue;
    rte_mbuf* copy = rte_pktmbuf_copy(frame, device_.pool(), 0, UINT32_MAX);
    if (copy == nullptr) return;
    if (discoveries_[other].put(std::span(&copy, 1)) == 0) rte_pktmbuf_free(copy);
  }
}

rte_mbuf* SharedDevice::next_discovery(std::uint32_t shard) {
  rte_mbuf* frame = nullptr;
  if (discoveries_.empty() || discoveries_[shard].take(std::span(&frame, 1)) == 0) return nullptr;
  return frame;
}

std::string SharedDevice::layout() const {
  if (shards_ == 1) return "";
  const auto count = [](std::uint32_t queues, const std::string& what) {
    return std::to_string(queues) + " " + what + (queues == 1 ? " queue" : " queues");
  };
  std::string text;
  if (device_.receive_queues() >= shards_) {
    text = count(device_.receive_queues(), "receive") + " for " + std::to_string(shards_) +
           " shards, spread by " + (device_.spreads() ? "RSS" : "the driver");
  } else {
    text = count(device_.receive_queues(), "receive") + " for " + std::to_string(shards_) +
           " shards, the others receive through shard messages";
  }
  return text + (sends_itself(1) ? ", one send queue per shard" : ", all send through shard 0");
}

}  // namespace starling::io
