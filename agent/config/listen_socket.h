// Where an agent listens for commands: a TCP address or a UNIX socket, and who comes in.
//
// The address is `host:port`, or `unix:PATH`, or a path that begins with '/'. The mode of a UNIX
// socket decides who may connect to it. What a crashed agent has left there is replaced, a socket
// that somebody answers and any other kind of file are not; at the end it is removed. Owned by
// RpcServer, control thread only.
#pragma once

#include <expected>
#include <optional>
#include <string>
#include <string_view>

#include <sys/stat.h>

#include "io/file.h"
#include "wire/base/types.h"

namespace starling::agent {

inline constexpr mode_t rpc_socket_mode_default = 0600;

// The path of a UNIX socket; empty: `address` is one of TCP.
std::string_view unix_path_of(std::string_view address);
// "0660", as chmod writes it; nullopt for anything else.
std::optional<mode_t> socket_mode_from(std::string_view text);
// A connected socket that does not wait; the error is Go's, e.g.
// "dial unix /run/x: connect: no such file or directory". For a path of unix_path_of().
std::expected<io::File, std::string> dial_unix(std::string_view path);
// Makes the system ask every 15 s whether the other side is still there, as Go does it.
void keep_alive(int socket);

// A local user looks like an address, too, so that wrong tokens are held against the right one: the
// user's number as IPv4, since of IPv6 a whole network counts as one source.
IpAddress address_of_user(uid_t user);

class RpcListenSocket {
 public:
  // The error is Go's, e.g. "listen tcp 127.0.0.1:7373: bind: address already in use".
  static std::expected<RpcListenSocket, std::string> open(const std::string& address,
                                                          mode_t mode = rpc_socket_mode_default);
  ~RpcListenSocket();
  RpcListenSocket(RpcListenSocket&& other) noexcept;
  RpcListenSocket& operator=(RpcListenSocket&&) = delete;

  struct Connection {
    io::File socket;
    IpAddress from;    // address_of_user() for a UNIX socket
    std::string name;  // for the log
  };
  // The error is that of accept(2).
  std::expected<Connection, int> let_in();

  int descriptor() const { return socket_.descriptor(); }
  // Of TCP; the port is known even when 0 was asked for.
  const Endpoint& bound() const { return bound_; }
  bool is_open() const { return socket_.open(); }
  void close();

 private:
  RpcListenSocket() = default;
  static std::expected<RpcListenSocket, std::string> open_tcp(const std::string& address);
  static std::expected<RpcListenSocket, std::string> open_unix(const std::string& path,
                                                               mode_t mode);

  io::File socket_;
  Endpoint bound_;
  std::string path_;  // of a UNIX socket that is ours to remove
  ino_t inode_ = 0;   // of path_
};

}  // namespace starling::agent
