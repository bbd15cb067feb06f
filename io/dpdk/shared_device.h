// SharedDevice: one DPDK device shared by all shards of a node.
//
// - If each shard has its own receive and send queue, the shards use the device independently. The
//   device distributes received packets, by receive-side scaling (RSS) if supported. As with
//   sockets, a shard that receives a message for another shard forwards it to that shard.
// - With fewer receive queues than shards, the first shards get one queue each. The others receive
//   only the messages that are forwarded to them.
// - With fewer send queues than shards, the other shards pass their packets through a ring to
//   shard 0, which sends them.
// - Shard 0 forwards frames to and from the kernel (exception_path.h).
// - With built-in neighbor resolution, the shard that receives an ARP or neighbor discovery frame
//   copies it to all other shards.
//
// The shards' transports share ownership. A function that takes `shard` must be called by that
// shard's thread.
#pragma once

#include <rte_ring.h>

#include <memory>
#include <mutex>
#include <vector>

#include "io/dpdk/exception_path.h"
#include "io/dpdk/route_monitor.h"
#include "io/dpdk/xdp_filter.h"
#include "io/file.h"

namespace starling::io {

class SharedDevice {
 public:
  // Opens `device` for `options.shards` shards, with `tap` as the exception path if given. Any
  // thread may call this function. Returns an error if a device cannot be opened or the rings
  // between the shards cannot be allocated.
  static std::expected<std::shared_ptr<SharedDevice>, std::string> open(
      DeviceNumber device, std::optional<DeviceNumber> tap, const Device::Options& options);
  ~SharedDevice();
  SharedDevice(const SharedDevice&) = delete;
  SharedDevice& operator=(const SharedDevice&) = delete;

  // Returns the main device.
  const Device& device() const { return device_; }
  // Returns the exception path, which is empty if no TAP device was given.
  const std::optional<ExceptionPath>& exception_path() const { return exception_path_; }

  // Returns the kernel interface that holds the node's addresses, or InterfaceIndex::none.
  InterfaceIndex interface() const {
    return exception_path_ ? exception_path_->interface() : device_.interface();
  }
  // Returns the monitor of interface(), which this object owns. The first call starts it for
  // `local` and returns the errors of RouteMonitor::start(). Call it before the shards run.
  std::expected<const RouteMonitor*, std::string> routes(const LocalAddress& local);
  // Takes ownership of the socket from divert_copies().
  void keep(File copy_sink) { copy_sink_ = std::move(copy_sink); }
  // Takes ownership of the device's filter.
  void keep(XdpFilter filter) { xdp_filter_ = std::move(filter); }
  // Sets the device fields, `forward_failed` and the link state in `stats`. Thread-safe.
  void read_stats(TransportStats& stats) const;

  // Stores packets from the shard's queues at the front of `packets` and returns their number. The
  // caller owns the mbufs. `packets` should have at most Device::burst_max entries.
  std::size_t receive(std::uint32_t shard, std::span<rte_mbuf*> packets);
  // Sends `packets` and takes ownership of all of them. Returns the number that the device, or the
  // ring to shard 0, accepted; the rest are freed.
  std::size_t send(std::uint32_t shard, std::span<rte_mbuf*> packets);
  // Forwards `packets` to the kernel and takes ownership of them. Requires an exception path.
  void to_kernel(std::uint32_t shard, std::span<rte_mbuf*> packets);
  // Forwards the frames that the kernel and the other shards have queued, up to a fixed number of
  // bursts. Returns the number of frames. Only shard 0's thread may call it.
  std::size_t pump();

  // Copies an ARP or neighbor discovery frame to the other shards, best effort. The caller still
  // owns `frame`.
  void share_discovery(std::uint32_t shard, rte_mbuf* frame);
  // Returns the next frame that another shard shared, or nullptr if there is none. The caller owns
  // it.
  rte_mbuf* next_discovery(std::uint32_t shard);

  // Describes the queue assignment for the startup log: "2 receive queues for 2 shards, spread by
  // RSS, one send queue per shard". Returns an empty string for a single shard.
  std::string layout() const;

 private:
  // A multi-producer, single-consumer ring of mbufs. The destructor frees those left in it.
  class Frames {
   public:
    Frames() = default;
    Frames(Frames&& other) noexcept : ring_(std::exchange(other.ring_, nullptr)) {}
    Frames& operator=(Frames&&) = delete;
    ~Frames();
    // Returns false if DPDK cannot allocate the ring.
    bool create(unsigned frames, const Device& near);
    // Returns the number of frames enqueued.
    std::size_t put(std::span<rte_mbuf*> frames);
    std::size_t take(std::span<rte_mbuf*> frames);

   private:
    rte_ring* ring_ = nullptr;
  };

  SharedDevice(Device device, std::uint32_t shards) : device_(std::move(device)), shards_(shards) {}
  void count_unforwarded(std::size_t frames);
  bool sends_itself(std::uint32_t shard) const {
    return shard == 0 || device_.send_queues() >= shards_;
  }

  Device device_;
  std::uint32_t shards_;
  std::optional<ExceptionPath> exception_path_;
  Frames outgoing_, for_kernel_;     // from the other shards to shard 0
  std::vector<Frames> discoveries_;  // indexed by shard
  std::unique_ptr<RouteMonitor> routes_;
  File copy_sink_;
  XdpFilter xdp_filter_;
  std::atomic<std::uint64_t> forward_failed_ = 0;  // written by all shards
  mutable std::mutex stats_mutex_;                 // DPDK's control functions are not thread-safe
};

}  // namespace starling::io
