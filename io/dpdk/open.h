// The entry points of the DPDK transport. Applications use io/open.h instead.
//
// This header uses no DPDK types, so io/open.cc does not need DPDK's headers. Call these functions
// at startup, from one thread at a time; see eal.h.
#pragma once

#include <expected>
#include <memory>
#include <string>
#include <vector>

#include "io/transport_factory.h"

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
// Creates a RingNetwork (ring_network.h) and returns the factory for its transports. `streams`
// opens the transports that carry their streams. See open_ring_network() in io/open.h for the other
// parameters and the errors.
std::expected<TransportFactory, std::string> open_rings(std::uint32_t transports_max,
                                                        const TransportOptions& each,
                                                        TransportFactory streams);
// Opens the transports of `options.shards` shards on one device, indexed by shard. Uses the first
// free non-TAP device, with a free TAP device as the exception path. If there is only a TAP device,
// it becomes the main device.
//
// Takes ownership of `kernels`: one socket transport per shard, bound to the node's address, whose
// UDP socket was passed to mute_datagrams(). Returns an error if no device is free or the setup
// fails.
std::expected<std::vector<OpenedDpdk>, std::string> open_dpdk(
    TransportOptions options, std::vector<std::unique_ptr<Transport>> kernels);
// Makes the kernel drop all datagrams for `udp_socket`. Wraps mute() from exception_path.h, which
// cannot be included without DPDK's headers.
bool mute_datagrams(int udp_socket);

}  // namespace starling::io
