// The RPC listener and its client connections. See protocol/serf section 17.
//
// Moves bytes between sockets and RpcSessions, which implement the protocol. Owned by the agent;
// control thread only. Limits are in RpcOptions and RpcSession. Unlike Serf, the server enforces
// timeouts on the handshake, on incomplete requests and on stalled output, so that idle clients
// cannot exhaust the connection limit. Token attempts after a failure are delayed (AuthThrottle).
#pragma once

#include <expected>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "agent/api/access/auth_throttle.h"
#include "agent/api/access/eviction.h"
#include "agent/api/rpc/session.h"
#include "agent/base/acceptor.h"
#include "agent/base/event_loop.h"
#include "io/file.h"

namespace starling::agent {

// A timeout of zero disables that timeout. Timeouts are accurate to a second; see check_interval.
struct RpcOptions {
  RpcAccess access;
  std::size_t clients_max = 128;  // a further one evicts an unauthenticated one, or is closed
  // Time allowed for the handshake and, if a token is required, authentication. A delay imposed by
  // AuthThrottle is capped at half of this time.
  Duration handshake_timeout = std::chrono::seconds(10);
  // Time allowed from the first byte of a request to its last.
  Duration request_timeout = std::chrono::seconds(10);
  // How long a client may read nothing while output is pending.
  Duration stall_timeout = std::chrono::minutes(1);
};

class RpcServer {
 public:
  static constexpr Duration check_interval = std::chrono::milliseconds(500);

  // See ListenSocket for `address`, `mode` and the error. `backend` must outlive the server.
  static std::expected<std::unique_ptr<RpcServer>, std::string> listen(
      const std::string& address, EventLoop& loop, Backend& backend, const RpcOptions& options,
      mode_t mode = socket_mode_default);
  // Listens as `config` specifies. Also fails if a token file is invalid.
  static std::expected<std::unique_ptr<RpcServer>, std::string> listen(const Config& config,
                                                                       EventLoop& loop,
                                                                       Backend& backend);
  ~RpcServer();
  RpcServer(const RpcServer&) = delete;
  RpcServer& operator=(const RpcServer&) = delete;

  // The bound TCP endpoint, with the actual port if port 0 was requested.
  const Endpoint& bound() const { return bound_; }
  std::size_t clients() const { return clients_.size(); }
  const ClosedConnections& closed() const { return closed_; }
  // Disconnects the clients whose token is replaced.
  void set_tokens(AccessTokens tokens);

  // Publishes to every client's streams; see RpcStreams::publish.
  template <class... Event>
  void publish(const Event&... event) {
    for (const auto& [descriptor, client] : clients_) client.session->publish(event...);
  }
  // Sends as much pending output as possible without blocking, then closes all sockets.
  void shut_down();

 private:
  struct Client {
    io::File socket;
    std::shared_ptr<RpcSession> session;
    IpAddress from;
    Instant accepted;
    Instant taken;                            // when output was last written, or was last empty
    std::optional<Instant> incomplete_since;  // when the current incomplete request began
    std::uint64_t requests_then = 0;          // RpcSession::requests_taken() at that time
    std::optional<EventLoop::TimerId> token_timer;  // a token comparison is being delayed
  };
  RpcServer(EventLoop& loop, Backend& backend, const RpcOptions& options,
            ListenSocket listen_socket);
  void on_accept(ListenSocket::Connection connection);
  bool evict_client();  // returns false if all clients have authenticated
  TokenThrottle throttle_for(int descriptor, const IpAddress& from);
  void on_ready(int descriptor, short events);
  bool read_from(Client& client);  // false: the connection is broken
  // Writes the session's output in at most `sends_max` calls.
  bool write_to(Client& client, std::size_t sends_max);
  void update_interest(const Client& client);
  void record_progress(Client& client, Instant now);
  // Disconnects clients that have timed out. Runs every check_interval while there are clients.
  void check_clients();
  std::string_view timeout_reason(const Client& client, Instant now) const;
  void drop(int descriptor);

  EventLoop& loop_;
  Backend& backend_;
  const Endpoint bound_;
  std::map<int, Client> clients_;
  RpcOptions options_;
  ClosedConnections closed_;
  AuthThrottle throttle_;
  std::optional<EventLoop::TimerId> check_timer_;
  std::optional<Acceptor> acceptor_;  // until shut_down()
};

}  // namespace starling::agent
