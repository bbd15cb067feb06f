// ExceptionPath: forwards frames between a DPDK device and the kernel through a TAP device.
//
// The kernel sees no traffic of a device that DPDK owns. With a TAP device it can still run TCP,
// ARP, neighbor discovery and ICMP on that link. Frames that are not this node's datagrams go to
// the TAP, and frames that the kernel sends to the TAP go out on the device. The TAP uses the
// device's MAC address.
//
// Owned by SharedDevice. Only shard 0's thread forwards frames.
#pragma once

#include "io/dpdk/device.h"

namespace starling::io {

class ExceptionPath {
 public:
  // Takes ownership of the open device `tap` and gives it the MAC of `device`, which must outlive
  // this object.
  ExceptionPath(Device tap, Device& device);

  // Returns the TAP's kernel interface.
  InterfaceIndex interface() const { return tap_.interface(); }
  // Returns the TAP's DPDK device name.
  std::string name() const { return tap_.name(); }

  // Sends `packets` to the kernel and takes ownership of them.
  void up(std::span<rte_mbuf*> packets) { count(dropped_, packets.size() - tap_.send(packets)); }
  // Forwards up to four bursts from the kernel to queue 0 of the device. Returns the number of
  // frames.
  std::size_t pump();
  // Returns the number of frames that either device did not accept. Thread-safe; the load pairs
  // with count().
  std::uint64_t dropped() const { return dropped_.load(std::memory_order_relaxed); }

 private:
  static constexpr int bursts_max = 4;

  Device tap_;
  Device* device_;
  std::atomic<std::uint64_t> dropped_ = 0;
};

}  // namespace starling::io
