// A gRPC client for an etcd cluster, with TLS and authentication.
//
// It sends a request to the preferred server: the Raft leader if known, or else the last server
// that responded. While there is no response, it repeats the request at the other servers in turn
// and uses the first response (hedged requests). A dead server thus costs little time, and a slow
// cluster still works. Every request must therefore be safe to apply twice, and late.
//
// Single-threaded, except for set_interrupted(). Blocks SIGPIPE on the calling thread.
#pragma once

#include <atomic>
#include <expected>

#include "io/journal/etcd_messages.h"
#include "io/journal/grpc_connection.h"

namespace starling::order {

class EtcdClient {
 public:
  struct Options {
    std::vector<ServerUrl> servers;  // at least one
    TlsFiles tls = {};
    std::string user = {};  // empty: no password authentication
    // Returns the password, or an error. Called at each authentication.
    std::function<std::expected<std::string, std::string>()> password = {};
  };
  struct Timing {
    Duration timeout = std::chrono::seconds(5);  // longer than an election in etcd
    Duration hedge = std::chrono::milliseconds(200);
  };
  enum class Cause : std::uint8_t { other, token, no_authentication, full };
  struct Error {
    std::string text;
    bool refused = false;  // a server has refused the request, and a retry would not help
    Cause cause = Cause::other;
    bool pending = true;  // a server may still apply a copy of the request
  };
  using Result = std::expected<etcd::Response, Error>;

  explicit EtcdClient(Options options);
  EtcdClient(const EtcdClient&) = delete;
  EtcdClient& operator=(const EtcdClient&) = delete;

  // Blocks until the response or the timeout. Authenticates first, if necessary.
  Result call(const etcd::Request& request, Timing timing);
  Result call(const etcd::Request& request) { return call(request, {}); }

  // These three do not block. send() sends one copy to the current background server; `done` runs
  // in a later poll() or call() if the request succeeds, and must not call the client.
  void send(const etcd::Request& request, std::function<void(const etcd::Response&)> done = {});
  // Selects the next background server, and asks it whether it is the Raft leader.
  void rotate();
  void poll() { drive(Duration::zero()); }

  std::size_t preferred() const { return preferred_; }
  // While set, call() fails within 20 ms. Relaxed, like the load in hedge(): no data depends on it.
  void set_interrupted(bool on) { interrupted_.store(on, std::memory_order_relaxed); }

 private:
  Result hedge(const etcd::Request& request, std::string_view token, Timing timing);
  void send_to(std::size_t server, const etcd::Request& request, std::string_view token,
               std::function<void(Result)> done);
  void drive(Duration wait);

  Options options_;
  std::vector<GrpcConnection> connections_;
  std::size_t preferred_ = 0, background_ = 0;
  std::int64_t raft_term_ = 0;        // the highest in any response
  std::optional<std::string> token_;  // empty if etcd has authentication disabled
  bool token_refused_ = false;        // by a background request
  // Each login costs etcd a password hash, so repeating logins can keep a busy etcd from finishing
  // any. After a failed login, only one may be pending.
  std::size_t logins_pending_ = 0, logins_max_ = options_.servers.size();
  std::atomic<bool> interrupted_ = false;
};

}  // namespace starling::order
