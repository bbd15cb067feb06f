// The HTTP server: libmicrohttpd, driven by the control thread's event loop.
//
// The library handles parsing, chunked encoding, keep-alive and TLS, and starts no thread. This
// class routes requests, checks permissions, and suspends each request until its handler responds.
// Owned by Servers; control thread only. Bounds: Options, and 32 KiB of memory and a 64 KiB body
// per connection. A request must arrive in full before a deadline, even if its bytes keep trickling
// in.
#pragma once

#include <expected>
#include <memory>
#include <string>

#include "agent/api/access/eviction.h"
#include "agent/api/http/access.h"
#include "agent/api/http/routes.h"
#include "agent/base/event_loop.h"
#include "agent/base/log/log.h"

namespace starling::agent {

class HttpServer {
 public:
  // The total size of the request bodies above http_body_bytes_usual. Further ones get status 503.
  static constexpr std::size_t large_bodies_bytes_max = 64U << 20;
  // Time budget for handlers and bodies per loop iteration. Further requests wait for a later one.
  static constexpr Duration iteration_budget = std::chrono::milliseconds(1);

  struct Options {
    // At either limit, a new connection evicts another one, but never one with an authenticated
    // request in progress.
    std::size_t clients_max = 128;
    std::size_t clients_of_source_max = 32;
    // Deadline for a complete request, from when the server is ready for it. Accurate to one
    // second.
    Duration request_time_max = std::chrono::seconds(10);
    std::string tls_certificate, tls_key;  // PEM; empty: plain HTTP
    // The connection is closed if the client reads none of a pending response for this long.
    Duration stall_time_max = std::chrono::seconds(30);
  };

  // `address` is host:port. `routes` must outlive the server. Socket errors use Go's wording, e.g.
  // "listen tcp 127.0.0.1:7380: bind: address already in use". Also fails in builds without HTTP.
  static std::expected<std::unique_ptr<HttpServer>, std::string> listen(const std::string& address,
                                                                        EventLoop& loop, Log& log,
                                                                        const HttpRoutes& routes,
                                                                        HttpAccess access,
                                                                        const Options& options);
  ~HttpServer();
  HttpServer(const HttpServer&) = delete;
  HttpServer& operator=(const HttpServer&) = delete;

  // The bound address, with the actual port if port 0 was requested.
  const Endpoint& bound() const;
  std::size_t clients() const;
  ClosedConnections closed() const;
  // Replaces the tokens, and closes the connections that have presented a replaced one.
  void set_tokens(AccessTokens tokens);

 private:
  class Impl;  // hides libmicrohttpd
  explicit HttpServer(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace starling::agent
