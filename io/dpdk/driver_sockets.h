// DriverSockets: counts the ring overflows of the sockets behind net_af_packet and net_af_xdp.
//
// These drivers omit the overflows from rte_eth_stats and do not expose their sockets, so this
// class finds the sockets among the process's descriptors. Owned by Device; one thread at a time.
#pragma once

#include <vector>

#include "io/dpdk/rtnetlink.h"

namespace starling::io {

class DriverSockets {
 public:
  // Finds the packet sockets on `interface`, and all XDP sockets, which do not report their
  // interface. The sockets must stay open while missed() is called. Finds none without /proc.
  static DriverSockets find(InterfaceIndex interface);

  // Returns the total of frames dropped on receipt, given the total that the driver reports.
  std::uint64_t missed(std::uint64_t by_driver);

 private:
  std::vector<int> packet_sockets_, xdp_sockets_;
  std::uint64_t packet_drops_ = 0;
};

// Gives `listener` a descriptor above those of the process's packet and XDP sockets, and occupies
// the free ones below it until the process exits. At an exit, the kernel closes descriptors in
// sequence and takes about 40 ms per such socket. If that delay separated the liveness connections
// from the listener, observers would reconnect successfully and miss the exit.
void move_above_driver_sockets(File& listener);

}  // namespace starling::io
