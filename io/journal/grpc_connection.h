// A non-blocking gRPC connection to one server, over HTTP/2 (libnghttp2) and optionally TLS.
//
// Each request has one message and one reply. The connection is made at the first request, and
// again after an error. Single-threaded; the thread must block or ignore SIGPIPE.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include <poll.h>

#include "core/base/time.h"
#include "io/journal/server_url.h"

namespace starling::order {

// PEM files. They are read at each connection, so that renewed certificates need no restart.
struct TlsFiles {
  std::string authorities;       // empty: the system's
  std::string certificate, key;  // empty: no client certificate
};

class GrpcConnection {
 public:
  // gRPC status codes.
  enum class Code : std::uint8_t { ok = 0, unavailable = 14 };
  struct Request {
    std::string_view path;  // "/PACKAGE.SERVICE/METHOD"
    std::string_view token;
    std::shared_ptr<const std::string> message;
  };
  struct Reply {
    Code code = Code::unavailable;  // also if the connection failed
    std::string error, message;
  };
  using Done = std::function<void(Reply)>;

  // The server cancels a request after four seconds. The connection fails if a request is still
  // pending after this time.
  static constexpr Duration request_timeout = std::chrono::seconds(5);

  GrpcConnection(ServerUrl server, TlsFiles tls);
  ~GrpcConnection();
  GrpcConnection(GrpcConnection&&) noexcept;

  // `done` runs once, in a later drive(). It must not call this object.
  void send(const Request& request, Done done);
  // What to wait for before the next drive().
  pollfd wanted() const;
  // Does the pending I/O. `readable` is false if poll(2) has reported no event.
  void drive(bool readable);

 private:
  class Session;
  ServerUrl server_;
  TlsFiles tls_;
  std::unique_ptr<Session> session_;
};

}  // namespace starling::order
