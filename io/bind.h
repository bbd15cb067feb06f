// Binds the UDP socket and the TCP listener that the io_uring, socket and DPDK transports use.
#pragma once

#include <expected>
#include <string>

#include "io/address.h"
#include "io/file.h"
#include "io/transport_options.h"

namespace starling::io {

// Returns true for 0.0.0.0 and ::. As in Go, either listens on both IPv4 and IPv6. Thread-safe.
bool is_wildcard(const IpAddress& address);

// Returns the family of a socket that listens on `address`. For a wildcard that is AF_INET6, or
// AF_INET if this process cannot open IPv6 sockets. Thread-safe.
int listen_family(const IpAddress& address);

// Binds `socket` to `local`. `family` is the socket's, from listen_family(). Returns false and sets
// errno on failure. Thread-safe.
bool bind_socket(const File& socket, int family, ZonedEndpoint local);

// The sockets of one transport. Owns their descriptors.
struct BoundSockets {
  File datagrams;  // UDP, non-blocking
  File listener;   // TCP, non-blocking, listening; open only for shard 0
  Endpoint bound;  // the local address and port of both sockets
  int family = 0;  // AF_INET or AF_INET6
};

// Binds the sockets for shard `options.shard` to `options.bind`. Shards other than 0 get only a UDP
// socket, and must be given the port that shard 0 bound. Any thread may call this function.
//
// - If the port is 0, the kernel picks a TCP port and UDP binds the same number. If that number is
//   in use for UDP, another is tried, up to 10 attempts as in memberlist.
// - If a nonzero port is in use, the call blocks and retries for up to `options.bind_timeout`.
//
// The error names the operation, the address and the cause: "bind udp 127.0.0.1:7946: address
// already in use".
std::expected<BoundSockets, std::string> bind_sockets(const TransportOptions& options);

// Returns the number of received datagrams that the kernel dropped at `udp_socket`: for a full
// buffer, a bad checksum or a socket filter. A run (segmentation.h) may count as one. Returns 0 if
// the query fails. Thread-safe.
std::uint32_t socket_drops(int udp_socket);

}  // namespace starling::io
