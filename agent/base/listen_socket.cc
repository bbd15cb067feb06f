#include "agent/base/listen_socket.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <utility>

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <fmt/format.h>

#include "agent/base/dns/addresses.h"
#include "io/address.h"
#include "io/bind.h"
#include "io/errno_text.h"

namespace starling::agent {
namespace {

constexpr std::string_view unix_prefix = "unix:";
constexpr int keep_alive_seconds = 15;
constexpr int dial_tries_max = 1'000;  // ten seconds in total, as for TCP
constexpr int dial_pause_us = 10'000;

std::expected<sockaddr_un, std::string> unix_address(std::string_view path) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (path.size() >= sizeof address.sun_path) {
    return std::unexpected(
        fmt::format("the path is longer than {} bytes", sizeof address.sun_path - 1));
  }
  std::ranges::copy(path, address.sun_path);
  return address;
}

// Returns 0 or an errno.
int connect_to(int socket, const sockaddr_un& address) {
  const auto* const there = reinterpret_cast<const sockaddr*>(&address);
  return connect(socket, there, sizeof address) == 0 ? 0 : errno;
}

// Returns true for a socket file without a listener, as left by a crashed agent.
bool is_stale_socket(const std::string& path, const sockaddr_un& address) {
  struct stat found {};
  if (lstat(path.c_str(), &found) != 0 || !S_ISSOCK(found.st_mode)) return false;
  const io::File probe(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  return probe.open() && connect_to(probe.descriptor(), address) == ECONNREFUSED;
}

// Locks the directory so that two agents that start together check and bind in sequence. Otherwise
// one could mistake the other's new socket for a stale one. Gives up on the lock after one second.
io::File locked_directory_of(const std::string& path) {
  const std::size_t slash = path.rfind('/');
  const std::string directory = slash == std::string::npos ? "." : path.substr(0, slash + 1);
  io::File opened(open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  for (int i = 0; i < 100 && opened.open(); ++i) {
    if (flock(opened.descriptor(), LOCK_EX | LOCK_NB) == 0) break;
    usleep(10'000);
  }
  return opened;
}

}  // namespace

IpAddress address_of_user(uid_t user) {
  std::array<std::byte, 4> bytes{};
  for (std::size_t i = 0; i < 4; ++i) bytes[i] = std::byte(user >> (24 - 8 * i));
  return IpAddress(Bytes(bytes));
}

std::string_view unix_path_of(std::string_view address) {
  if (address.starts_with('/')) return address;
  return address.starts_with(unix_prefix) ? address.substr(unix_prefix.size()) : std::string_view();
}

std::optional<mode_t> socket_mode_from(std::string_view text) {
  mode_t mode = 0;
  const char* const end = text.data() + text.size();
  const auto [read_to, error] = std::from_chars(text.data(), end, mode, 8);
  if (error != std::errc() || read_to != end || mode > 0777) return std::nullopt;
  return mode;
}

std::expected<io::File, std::string> dial_unix(std::string_view path) {
  const auto failed = [&](std::string_view why) {
    return std::unexpected(fmt::format("dial unix {}: {}", path, why));
  };
  const auto address = unix_address(path);
  if (!address) return failed(address.error());
  io::File socket(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (!socket.open()) return failed("socket: " + io::errno_text(errno));
  int error = connect_to(socket.descriptor(), *address);
  // EAGAIN means that the backlog is full. That cannot be polled, so sleep and retry.
  for (int i = 0; i < dial_tries_max && error == EAGAIN; ++i) {
    usleep(dial_pause_us);
    error = connect_to(socket.descriptor(), *address);
  }
  if (error != 0) return failed("connect: " + io::errno_text(error));
  return socket;
}

void keep_alive(int socket) {
  const int on = 1;
  setsockopt(socket, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
  for (const int option : {TCP_KEEPIDLE, TCP_KEEPINTVL}) {
    setsockopt(socket, IPPROTO_TCP, option, &keep_alive_seconds, sizeof keep_alive_seconds);
  }
}

std::expected<ListenSocket, std::string> ListenSocket::open(const std::string& address,
                                                            mode_t mode) {
  const std::string path(unix_path_of(address));
  return path.empty() ? open_tcp(address) : open_unix(path, mode);
}

std::expected<ListenSocket, std::string> ListenSocket::open_tcp(const std::string& address) {
  const auto parts = io::split_host_port(address);
  if (!parts) return std::unexpected("listen tcp: " + parts.error());
  const auto resolved = io::resolve_endpoint(address, 0);
  if (!resolved) return std::unexpected("listen tcp: " + resolved.error());
  const Endpoint requested{unmapped(resolved->address), resolved->port};
  const auto failed = [&](std::string_view call) {
    return std::unexpected("listen tcp " + format_endpoint(requested) + ": " + std::string(call) +
                           ": " + io::errno_text(errno));
  };

  const int family = io::listen_family(requested.address);
  ListenSocket listen_socket;
  listen_socket.socket_ = io::File(::socket(family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (!listen_socket.is_open()) return failed("socket");
  const int on = 1;
  setsockopt(listen_socket.descriptor(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  if (!io::bind_socket(listen_socket.socket_, family, {requested, zone_of(address)})) {
    return failed("bind");
  }
  if (listen(listen_socket.descriptor(), SOMAXCONN) != 0) return failed("listen");
  io::SocketAddress bound;
  bound.bytes = sizeof bound.storage;
  getsockname(listen_socket.descriptor(), bound.get(), &bound.bytes);
  listen_socket.bound_ = {requested.address, io::to_endpoint(bound.storage).port};
  return listen_socket;
}

std::expected<ListenSocket, std::string> ListenSocket::open_unix(const std::string& path,
                                                                 mode_t mode) {
  const auto failed = [&](std::string_view why) {
    return std::unexpected(fmt::format("listen unix {}: {}", path, why));
  };
  const auto failed_call = [&](std::string_view call) {
    return failed(fmt::format("{}: {}", call, io::errno_text(errno)));
  };
  const auto address = unix_address(path);
  if (!address) return failed(address.error());
  const auto* const here = reinterpret_cast<const sockaddr*>(&*address);

  ListenSocket listen_socket;
  listen_socket.socket_ =
      io::File(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (!listen_socket.is_open()) return failed_call("socket");
  // Restrict the mode before bind creates the file, so that no client can connect before chmod.
  fchmod(listen_socket.descriptor(), mode);
  const io::File directory = locked_directory_of(path);
  if (bind(listen_socket.descriptor(), here, sizeof *address) != 0) {
    if (errno != EADDRINUSE) return failed_call("bind");
    if (is_stale_socket(path, *address)) unlink(path.c_str());
    if (bind(listen_socket.descriptor(), here, sizeof *address) != 0) return failed_call("bind");
  }
  listen_socket.path_ = path;
  listen_socket.mode_ = mode;
  struct stat made {};
  if (lstat(path.c_str(), &made) == 0) listen_socket.inode_ = made.st_ino;
  if (listen(listen_socket.descriptor(), SOMAXCONN) != 0) return failed_call("listen");
  if (chmod(path.c_str(), mode) != 0) return failed_call("chmod");
  return listen_socket;
}

ListenSocket::ListenSocket(ListenSocket&& other) noexcept
    : socket_(std::move(other.socket_)),
      bound_(other.bound_),
      path_(std::exchange(other.path_, {})),
      mode_(other.mode_),
      inode_(other.inode_) {}

ListenSocket::~ListenSocket() {
  close();
}

std::expected<void, std::string> ListenSocket::reopen() {
  auto opened = open_unix(path_, mode_);
  if (!opened) return std::unexpected(opened.error());
  socket_ = std::move(opened->socket_);
  inode_ = opened->inode_;
  opened->path_.clear();
  return {};
}

void ListenSocket::close() {
  // Remove the socket file only if it has the same inode: another agent may have replaced it.
  struct stat found {};
  if (!path_.empty() && lstat(path_.c_str(), &found) == 0 && found.st_ino == inode_) {
    unlink(path_.c_str());
  }
  path_.clear();
  socket_.close();
}

std::expected<ListenSocket::Connection, int> ListenSocket::accept_connection() {
  io::SocketAddress peer;
  peer.bytes = sizeof peer.storage;
  io::File socket(accept4(descriptor(), peer.get(), &peer.bytes, SOCK_CLOEXEC | SOCK_NONBLOCK));
  if (!socket.open()) return std::unexpected(errno);
  if (path_.empty()) {
    keep_alive(socket.descriptor());
    const Endpoint from = io::to_endpoint(peer.storage);
    return Connection{.socket = std::move(socket), .from = from.address, .name = io::to_text(from)};
  }
  ucred credentials{};
  socklen_t size = sizeof credentials;
  getsockopt(socket.descriptor(), SOL_SOCKET, SO_PEERCRED, &credentials, &size);
  return Connection{.socket = std::move(socket),
                    .from = address_of_user(credentials.uid),
                    .name = fmt::format("process {} of user {}", credentials.pid, credentials.uid)};
}

}  // namespace starling::agent
