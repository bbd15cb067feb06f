// Opening ports: the one place that decides among io_uring, sockets and DPDK, and says why.
#pragma once

#include <expected>
#include <memory>
#include <string>
#include <vector>

#include "io/transport_factory.h"

namespace starling::io {

struct Opened {
  std::unique_ptr<Transport> transport;
  // One line for the start-up log: which ports were taken and why.
  // "io_uring: kernel 6.1.0, ring of 256 and 8192, 512 receive buffers"
  // "sockets: asked for"
  // "dpdk: net_af_packet0 (net_af_packet), the kernel finds neighbours, huge pages"
  // "sockets: io_uring_setup: operation not permitted (switched off by the system or ...)"
  std::string reason;
};

// Any thread; the ports may then be handed to the shard's. The error names the address and the
// system's words.
std::expected<Opened, std::string> open_transport(const TransportOptions& options);

// The ports of a node with options.shards shards, the first of which has the streams. All of one
// kind.
std::expected<std::vector<Opened>, std::string> open_shard_transport(TransportOptions options);

// Opens ports that reach each other inside this process.
TransportFactory open_memory_network();
// The same with DPDK's rings for datagrams (io/dpdk/ring_network.h), each with about these options.
// The error has DPDK's words, or says that this build has no DPDK.
std::expected<TransportFactory, std::string> open_ring_network(std::uint32_t ports_max,
                                                               const TransportOptions& each);

}  // namespace starling::io
