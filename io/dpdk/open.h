// The entry points of the DPDK transport. Applications use io/open.h instead.
//
// This header uses no DPDK types, so io/open.cc does not need DPDK's headers. Call these functions
// at startup, from one thread at a time; see eal.h.
#pragma once

#include <expected>
#include <memory>
#include <string>
#include <vector>

#include "io/bind.h"
#include "io/transport.h"
#include "io/transport_options.h"

namespace starling::io {

// One shard's DPDK transport.
struct OpenedDpdk {
  std::unique_ptr<Transport> transport;
  // Description for the startup log: "net_af_packet0 (net_af_packet), kernel neighbor resolution,
  // huge pages".
  std::string text;
};

// Starts EAL with `options.dpdk_arguments` unless it is running. Call it before binding the kernel
// sockets, because their address can be on an interface that EAL creates. Returns an error if EAL
// fails to start or has no free device.
std::expected<void, std::string> start_dpdk(const TransportOptions& options);
// Opens the transports of `options.shards` shards on one device, indexed by shard. Uses the device
// that Device::select() returns for `options.dpdk_device`, with a free TAP device as the exception
// path. Takes ownership of `sockets`, one per shard. Returns an error if no device can be selected,
// the setup fails, or the link stays down for 20 s or until SIGINT or SIGTERM is pending.
std::expected<std::vector<OpenedDpdk>, std::string> open_dpdk(TransportOptions options,
                                                              std::vector<BoundSockets> sockets);

}  // namespace starling::io
