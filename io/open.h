// Opens transports. This is the only code that selects among io_uring, sockets and DPDK.
#pragma once

#include <expected>
#include <memory>
#include <string>
#include <vector>

#include "io/transport.h"
#include "io/transport_options.h"

namespace starling::io {

// An open transport and the reason it was selected.
struct Opened {
  std::unique_ptr<Transport> transport;  // never null
  // One line for the startup log, naming the transport and why it was selected. Examples:
  //   "io_uring: kernel 6.1.0, 256 submission entries, 8192 completion entries, ..."
  //   "sockets: selected explicitly"
  //   "dpdk: net_af_packet0 (net_af_packet), kernel neighbor resolution, huge pages"
  //   "sockets: io_uring_setup: operation not permitted (disabled by the system or the container)"
  std::string reason;
};

// Opens one transport of the kind `options.choice`, bound to `options.bind`. The automatic choice
// tries io_uring and falls back to sockets. A DPDK transport is always opened for a single shard;
// use open_shard_transport() for more.
//
// Any thread may call this function and then hand the transport to the shard's thread. The call can
// block for `options.bind_timeout`. For DPDK, see also the restriction on threads in dpdk/eal.h.
// The error names the failed operation and its cause, and for a bind failure the address.
std::expected<Opened, std::string> open_transport(const TransportOptions& options);

// Opens one transport for each of the `options.shards` shards of a node, indexed by shard. All are
// of one kind and share one address and port. Only shard 0 accepts streams. `options.shard` is
// ignored. Threading and errors are as for open_transport(); on error, no transport stays open.
std::expected<std::vector<Opened>, std::string> open_shard_transport(TransportOptions options);

}  // namespace starling::io
