#include "io/bind.h"

#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <poll.h>

#include <algorithm>
#include <array>
#include <cerrno>

#include "io/clock.h"
#include "io/errno_text.h"

namespace starling::io {

namespace {

constexpr int attempts_max = 10;
constexpr int bind_retry_interval_ms = 10;  // between attempts to bind a fixed port
constexpr int backlog = 1024;               // the kernel caps it at net.core.somaxconn

struct BindError {
  int number;
  std::string text;
};

std::unexpected<BindError> error_of(const char* what, const Endpoint& endpoint) {
  const int number = errno;
  return std::unexpected(
      BindError{number, std::string(what) + " " + to_text(endpoint) + ": " + errno_text(number)});
}

void set_option(const File& file, int level, int name, int value) {
  ::setsockopt(file.descriptor(), level, name, &value, sizeof value);
}

std::expected<File, BindError> bound_socket(const Endpoint& endpoint, int family, Zone zone,
                                            int type, bool shared = false) {
  const bool tcp = type == SOCK_STREAM;
  File file(::socket(family, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!file.open()) return error_of(tcp ? "open tcp socket for" : "open udp socket for", endpoint);
  // As in Go, SO_REUSEADDR lets a listener restart while old connections are still closing. It is
  // not set for UDP, where it would let two processes share the port.
  if (tcp) set_option(file, SOL_SOCKET, SO_REUSEADDR, 1);
  // The shards of a node share one UDP port. The TCP listener is not shared, so a second node still
  // fails to bind.
  if (shared) set_option(file, SOL_SOCKET, SO_REUSEPORT, 1);
  if (!bind_socket(file, family, {endpoint, zone})) {
    return error_of(tcp ? "bind tcp" : "bind udp", endpoint);
  }
  return file;
}

// Sets the largest buffers that the kernel grants. The FORCE options let a privileged process
// exceed the system limits; the plain options reduce the request to them. Sends never block, so the
// send buffer must hold the output of several polls while the device transmits it.
void enlarge_buffers(const File& file, std::size_t requested_bytes) {
  const int value = static_cast<int>(std::min<std::size_t>(requested_bytes, 1u << 30));
  for (const auto& [forced, plain] :
       {std::pair{SO_RCVBUFFORCE, SO_RCVBUF}, std::pair{SO_SNDBUFFORCE, SO_SNDBUF}}) {
    if (::setsockopt(file.descriptor(), SOL_SOCKET, forced, &value, sizeof value) != 0) {
      set_option(file, SOL_SOCKET, plain, value);
    }
  }
}

std::expected<BoundSockets, BindError> attempt(const TransportOptions& options) {
  BoundSockets sockets;
  sockets.family = listen_family(options.bind.address);
  sockets.bound = options.bind;

  if (options.shard > 0) {
    auto datagrams = bound_socket(options.bind, sockets.family, options.zone, SOCK_DGRAM, true);
    if (!datagrams) return std::unexpected(datagrams.error());
    sockets.datagrams = std::move(*datagrams);
    enlarge_buffers(sockets.datagrams, options.socket_buffer_bytes);
    return sockets;
  }
  auto listener = bound_socket(options.bind, sockets.family, options.zone, SOCK_STREAM);
  if (!listener) return std::unexpected(listener.error());
  sockets.listener = std::move(*listener);
  if (::listen(sockets.listener.descriptor(), backlog) != 0) {
    return error_of("listen on tcp", options.bind);
  }
  if (options.bind.port == 0) {
    SocketAddress address;
    address.bytes = sizeof address.storage;
    if (::getsockname(sockets.listener.descriptor(), address.get(), &address.bytes) != 0) {
      return error_of("read the address of tcp", options.bind);
    }
    sockets.bound.port = to_endpoint(address.storage).port;
  }

  auto datagrams =
      bound_socket(sockets.bound, sockets.family, options.zone, SOCK_DGRAM, options.shards > 1);
  if (!datagrams) return std::unexpected(datagrams.error());
  sockets.datagrams = std::move(*datagrams);
  enlarge_buffers(sockets.datagrams, options.socket_buffer_bytes);
  return sockets;
}

}  // namespace

bool is_wildcard(const IpAddress& address) {
  return unmapped(address) == IpAddress::v4(0, 0, 0, 0) ||
         address == IpAddress(std::array<std::byte, 16>{});
}

int listen_family(const IpAddress& address) {
  if (!is_wildcard(address)) return family_of(address);
  return File(::socket(AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0)).open() ? AF_INET6 : AF_INET;
}

bool bind_socket(const File& socket, int family, ZonedEndpoint local) {
  if (is_wildcard(local.endpoint.address)) {
    constexpr std::array<std::byte, 16> zeros{};
    local.endpoint.address = IpAddress(Bytes(zeros).first(family == AF_INET6 ? 16 : 4));
  }
  // Overrides net.ipv6.bindv6only.
  if (family == AF_INET6) set_option(socket, IPPROTO_IPV6, IPV6_V6ONLY, 0);
  SocketAddress address;
  if (!to_socket_address(local.endpoint, family, local.zone, address)) {
    errno = EAFNOSUPPORT;
    return false;
  }
  return ::bind(socket.descriptor(), address.get(), address.bytes) == 0;
}

std::expected<BoundSockets, std::string> bind_sockets(const TransportOptions& options) {
  const bool chosen_by_system = options.bind.port == 0;
  const Instant give_up = MonotonicClock::now() + options.bind_timeout;
  for (int tried = 1;; ++tried) {
    auto sockets = attempt(options);
    if (sockets) return std::move(*sockets);
    const bool again = sockets.error().number == EADDRINUSE &&
                       (chosen_by_system ? tried < attempts_max : MonotonicClock::now() < give_up);
    if (!again) return std::unexpected(std::move(sockets.error().text));
    // A kernel-chosen TCP port can be in use for UDP. In that case retry at once with a new port.
    if (!chosen_by_system) ::poll(nullptr, 0, bind_retry_interval_ms);
  }
}

std::uint32_t socket_drops(int udp_socket) {
  std::array<std::uint32_t, SK_MEMINFO_VARS> values{};
  socklen_t bytes = sizeof values;
  ::getsockopt(udp_socket, SOL_SOCKET, SO_MEMINFO, values.data(), &bytes);
  return values[SK_MEMINFO_DROPS];
}

}  // namespace starling::io
