// A listening socket on a TCP address or a UNIX socket path.
//
// The address is `host:port`, `unix:PATH`, or a path that starts with '/'. The file mode of a UNIX
// socket controls access. A stale socket file from a crashed agent is replaced; if the path is a
// socket in use or any other file, open() fails. The socket file is removed on close. Owned by a
// server; control thread only.
#pragma once

#include <expected>
#include <optional>
#include <string>
#include <string_view>

#include <sys/stat.h>

#include "io/file.h"
#include "wire/base/types.h"

namespace starling::agent {

inline constexpr mode_t socket_mode_default = 0600;

// Returns the path of a UNIX socket address, or empty for a TCP address.
std::string_view unix_path_of(std::string_view address);
// Parses an octal mode such as "0660". Returns nullopt for anything else.
std::optional<mode_t> socket_mode_from(std::string_view text);
// Connects to a path from unix_path_of() and returns a non-blocking socket. The error uses Go's
// wording, e.g. "dial unix /run/x: connect: no such file or directory".
std::expected<io::File, std::string> dial_unix(std::string_view path);
// Enables TCP keepalive with a 15 s interval, as Go does.
void keep_alive(int socket);

// Maps a local user to a pseudo-address, so that failed authentication is throttled per user. The
// uid is encoded as IPv4 because the throttle treats a whole IPv6 network as one source, which
// would merge all users.
IpAddress address_of_user(uid_t user);

class ListenSocket {
 public:
  // The error uses Go's wording, e.g. "listen tcp 127.0.0.1:7373: bind: address already in use".
  static std::expected<ListenSocket, std::string> open(const std::string& address,
                                                       mode_t mode = socket_mode_default);
  ~ListenSocket();
  ListenSocket(ListenSocket&& other) noexcept;
  ListenSocket& operator=(ListenSocket&&) = delete;

  struct Connection {
    io::File socket;
    IpAddress from;    // address_of_user() for a UNIX socket
    std::string name;  // for the log
  };
  // The error is the errno of accept(2).
  std::expected<Connection, int> accept_connection();

  int descriptor() const { return socket_.descriptor(); }
  // TCP only. Has the actual port even if port 0 was requested.
  const Endpoint& bound() const { return bound_; }
  const std::string& path() const { return path_; }  // empty for TCP
  // Listens at path() again, with another descriptor(). After an error, nothing has changed.
  std::expected<void, std::string> reopen();
  bool is_open() const { return socket_.open(); }
  void close();

 private:
  ListenSocket() = default;
  static std::expected<ListenSocket, std::string> open_tcp(const std::string& address);
  static std::expected<ListenSocket, std::string> open_unix(const std::string& path, mode_t mode);

  io::File socket_;
  Endpoint bound_;
  std::string path_;  // the UNIX socket file to remove on close
  mode_t mode_ = 0;
  ino_t inode_ = 0;  // of path_
};

}  // namespace starling::agent
