// TCP socket helpers shared by the io_uring and socket transports. They keep no state, so any
// thread may call them.
#pragma once

#include <netinet/in.h>
#include <netinet/tcp.h>

#include <cerrno>
#include <expected>

#include "io/address.h"
#include "io/file.h"

namespace starling::io {

// Sets TCP_NODELAY. Messages are written whole, so Nagle's algorithm would only add delay. Errors
// are ignored.
inline void disable_nagle(const File& socket) {
  const int on = 1;
  ::setsockopt(socket.descriptor(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
}

// Enables TCP keepalive for an idle stream. The kernel sends the first probe after 60 s, repeats it
// every 10 s, and fails the connection after three unanswered probes. Errors are ignored.
inline void keep_alive(const File& socket) {
  const int on = 1, idle_s = 60, interval_s = 10, probes = 3;
  ::setsockopt(socket.descriptor(), SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
  ::setsockopt(socket.descriptor(), IPPROTO_TCP, TCP_KEEPIDLE, &idle_s, sizeof idle_s);
  ::setsockopt(socket.descriptor(), IPPROTO_TCP, TCP_KEEPINTVL, &interval_s, sizeof interval_s);
  ::setsockopt(socket.descriptor(), IPPROTO_TCP, TCP_KEEPCNT, &probes, sizeof probes);
}

// Creates an unconnected TCP socket for `peer`, with TCP_NODELAY and SOCK_CLOEXEC set, and writes
// the argument for connect() to `address`. `zone` applies to a link-local peer. `flags` is 0 or
// SOCK_NONBLOCK. The error is an errno value: EAFNOSUPPORT for an empty address, or the error of
// socket().
inline std::expected<File, int> open_stream_socket(const Endpoint& peer, Zone zone, int flags,
                                                   SocketAddress& address) {
  if (!to_socket_address(peer, family_of(peer.address), zone, address)) {
    return std::unexpected(EAFNOSUPPORT);
  }
  File socket(::socket(address.storage.ss_family, SOCK_STREAM | SOCK_CLOEXEC | flags, 0));
  if (!socket.open()) return std::unexpected(errno);
  disable_nagle(socket);
  return socket;
}

}  // namespace starling::io
