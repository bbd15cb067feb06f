// The RPC listener and its clients' sockets. protocol/serf section 17.
//
// Moves bytes between sockets and RpcSessions; the sessions know the protocol. Owned by the agent,
// control thread only. Bounds: RpcOptions; the rest is RpcSession's. A client has little time to
// introduce itself and to finish a request that it began, and must take what it asked for at some
// pace; else it would hold one of few places for nothing. Serf waits for ever. A client that has
// shown wrong tokens waits before its next one is looked at (AuthThrottle).
#pragma once

#include <expected>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "agent/config/acceptor.h"
#include "agent/loop/event_loop.h"
#include "agent/rpc/auth_throttle.h"
#include "agent/rpc/session.h"
#include "io/file.h"

namespace starling::agent {

// Durations of zero: never. They are kept to a second, see check_interval.
struct RpcOptions {
  RpcAccess access;
  std::size_t clients_max = 128;  // more are closed at once
  // Until a client has shaken hands and, where a token is wanted, shown it.
  // Waits for the comparison of a token take at most half of it.
  Duration handshake_timeout = std::chrono::seconds(10);
  // From a request's first byte to its last, however steadily they come.
  Duration request_timeout = std::chrono::seconds(10);
  // While something waits to be sent and the client takes none of it.
  Duration stall_timeout = std::chrono::minutes(1);
};

class RpcServer {
 public:
  static constexpr Duration check_interval = std::chrono::milliseconds(500);

  // `address` and `mode` are RpcListenSocket's, and so is the error. `backend` must outlive the
  // server.
  static std::expected<std::unique_ptr<RpcServer>, std::string> listen(
      const std::string& address, EventLoop& loop, Backend& backend, const RpcOptions& options,
      mode_t mode = rpc_socket_mode_default);
  ~RpcServer();
  RpcServer(const RpcServer&) = delete;
  RpcServer& operator=(const RpcServer&) = delete;

  // Where it listens, by TCP; the port is known even when 0 was asked for.
  const Endpoint& bound() const { return bound_; }
  std::size_t clients() const { return clients_.size(); }

  // To every client's streams, see RpcStreams::publish.
  template <class... Event>
  void publish(const Event&... event) {
    for (const auto& [descriptor, client] : clients_) client.session->publish(event...);
  }
  // Sends what can be sent without waiting, then closes everything.
  void shut_down();

 private:
  struct Client {
    io::File socket;
    std::shared_ptr<RpcSession> session;
    Instant accepted;
    Instant taken;  // the client last took something, or there was nothing to take
    std::optional<Instant> half_since;              // a request has begun to come
    std::uint64_t requests_then = 0;                // RpcSession::requests_taken() at that time
    std::optional<EventLoop::TimerId> token_timer;  // a token waits to be compared
  };
  RpcServer(EventLoop& loop, Backend& backend, const RpcOptions& options,
            RpcListenSocket listen_socket);
  void welcome(RpcListenSocket::Connection connection);
  TokenPace pace_of(int descriptor, const IpAddress& from);
  void on_ready(int descriptor, short events);
  bool read_from(Client& client);  // false: the client is gone
  // What the session has to send, in at most `sends_max` calls.
  bool write_to(Client& client, std::size_t sends_max);
  void update_interest(const Client& client);
  void note_progress(Client& client, Instant now);
  // Cuts off who is out of time; runs every check_interval while there are clients.
  void check_clients();
  std::string_view out_of_time(const Client& client, Instant now) const;
  void drop(int descriptor);

  EventLoop& loop_;
  Backend& backend_;
  const Endpoint bound_;
  std::map<int, Client> clients_;
  const RpcOptions options_;
  AuthThrottle guesses_;
  std::optional<EventLoop::TimerId> check_timer_;
  std::optional<Acceptor> acceptor_;  // until shut_down()
};

}  // namespace starling::agent
