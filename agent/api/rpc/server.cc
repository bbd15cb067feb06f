#include "agent/api/rpc/server.h"

#include <array>
#include <cerrno>

#include <sys/socket.h>

#include "agent/config/options.h"

namespace starling::agent {
namespace {

constexpr std::size_t read_bytes = 64 * 1024;
// A long list is sent in pieces of RpcSession::listing_bytes_max. About 1 MiB per poll keeps one
// client's list from starving the event loop.
constexpr std::size_t sends_per_poll = 16;

}  // namespace

RpcServer::RpcServer(EventLoop& loop, Backend& backend, const RpcOptions& options,
                     ListenSocket listen_socket)
    : loop_(loop),
      backend_(backend),
      bound_(listen_socket.bound()),
      options_(options),
      throttle_(options.handshake_timeout > Duration::zero() ? options.handshake_timeout / 2
                                                             : AuthThrottle::longest_wait) {
  acceptor_.emplace(
      loop, backend.log(), std::move(listen_socket),
      Acceptor::Names{.server = "agent.ipc", .kind = "rpc-accept-failed"},
      [this](ListenSocket::Connection connection) { on_accept(std::move(connection)); });
}

RpcServer::~RpcServer() {
  shut_down();
}

std::expected<std::unique_ptr<RpcServer>, std::string> RpcServer::listen(const std::string& address,
                                                                         EventLoop& loop,
                                                                         Backend& backend,
                                                                         const RpcOptions& options,
                                                                         mode_t mode) {
  auto listen_socket = ListenSocket::open(address, mode);
  if (!listen_socket) return std::unexpected(listen_socket.error());
  return std::unique_ptr<RpcServer>(
      new RpcServer(loop, backend, options, std::move(*listen_socket)));
}

std::expected<std::unique_ptr<RpcServer>, std::string> RpcServer::listen(const Config& config,
                                                                         EventLoop& loop,
                                                                         Backend& backend) {
  const auto tokens = read_rpc_tokens(config);
  if (!tokens) return std::unexpected(tokens.error());
  return listen(
      config.rpc_addr, loop, backend,
      {.access = {.tokens = *tokens,
                  .read_only = config.read_only,
                  .request_bytes_max = static_cast<std::size_t>(config.rpc_request_bytes_max)},
       .clients_max = static_cast<std::size_t>(config.rpc_clients_max),
       .handshake_timeout = config.rpc_handshake_timeout,
       .request_timeout = config.rpc_request_timeout,
       .stall_timeout = config.rpc_stall_timeout},
      *socket_mode_from(config.rpc_socket_mode));
}

void RpcServer::set_tokens(AccessTokens tokens) {
  options_.access.tokens = std::move(tokens);
  std::vector<int> revoked;
  for (const auto& [descriptor, client] : clients_) {
    if (!client.session->revoked()) continue;
    client.session->cut_off("its token was revoked");
    revoked.push_back(descriptor);
  }
  closed_.revoked += revoked.size();
  for (const int descriptor : revoked) drop(descriptor);
}

bool RpcServer::evict_client() {
  std::vector<EvictableConnection> candidates;
  for (const auto& [descriptor, client] : clients_) {
    if (client.session->introduced()) continue;
    candidates.push_back(
        {.socket = descriptor, .from = client.from, .idle_since = client.accepted});
  }
  const std::optional<int> evicted = connection_to_evict(candidates);
  if (!evicted) return false;
  ++closed_.evicted;
  backend_.log().count_limit("rpc_clients",
                             fmt::format("evicted={}", clients_.at(*evicted).session->peer()));
  drop(*evicted);
  acceptor_->end_batch();
  return true;
}

void RpcServer::on_accept(ListenSocket::Connection connection) {
  const std::string& name = connection.name;
  if (clients_.size() >= options_.clients_max && !evict_client()) {
    ++closed_.refused;
    backend_.log().count_limit("rpc_clients", "refused=" + name);
    return;
  }
  backend_.log().refused("rpc-client-accepted").info("agent.ipc: Accepted client: {}", name);
  backend_.count("agent.ipc.accept", 1);
  const int descriptor = connection.socket.descriptor();
  const auto on_output = [this, descriptor] {
    const auto at = clients_.find(descriptor);
    if (at != clients_.end()) update_interest(at->second);
  };
  auto session = std::make_shared<RpcSession>(backend_, options_.access, name, on_output,
                                              throttle_for(descriptor, connection.from));
  loop_.watch(descriptor, POLLIN,
              [this, descriptor](short events) { on_ready(descriptor, events); });
  const Instant now = EventLoop::now();
  clients_.emplace(descriptor, Client{.socket = std::move(connection.socket),
                                      .session = std::move(session),
                                      .from = connection.from,
                                      .accepted = now,
                                      .taken = now,
                                      .incomplete_since = std::nullopt,
                                      .token_timer = std::nullopt});
  if (!check_timer_) check_timer_ = loop_.after(check_interval, [this] { check_clients(); });
}

TokenThrottle RpcServer::throttle_for(int descriptor, const IpAddress& from) {
  const auto hold = [this, descriptor, from](std::function<void()> compare) {
    const Duration wait = throttle_.record_attempt(from, EventLoop::now());
    if (wait == Duration::zero()) return compare();
    // If the client disconnects first, drop() cancels the timer and the token is never compared.
    clients_.at(descriptor).token_timer =
        loop_.after(wait, [this, descriptor, compare = std::move(compare)] {
          clients_.at(descriptor).token_timer.reset();
          compare();
        });
  };
  return {.hold = hold, .right = [this, from] { throttle_.right(from); }};
}

void RpcServer::record_progress(Client& client, Instant now) {
  const RpcSession& session = *client.session;
  if (session.output().empty()) client.taken = now;
  if (!session.has_partial_request()) {
    client.incomplete_since.reset();
  } else if (!client.incomplete_since || client.requests_then != session.requests_taken()) {
    client.incomplete_since = now;
    client.requests_then = session.requests_taken();
  }
}

std::string_view RpcServer::timeout_reason(const Client& client, Instant now) const {
  const auto over = [now](Instant since, Duration limit) {
    return limit > Duration::zero() && now - since > limit;
  };
  if (over(client.taken, options_.stall_timeout))
    return "timed out writing: the client is not reading";
  if (client.incomplete_since && over(*client.incomplete_since, options_.request_timeout)) {
    return "timed out reading the request";
  }
  if (!client.session->introduced() && over(client.accepted, options_.handshake_timeout)) {
    return "timed out waiting for handshake or authentication";
  }
  return {};
}

void RpcServer::check_clients() {
  check_timer_.reset();
  const Instant now = EventLoop::now();
  std::vector<int> lost;
  for (auto& [descriptor, client] : clients_) {
    record_progress(client, now);
    const std::string_view why = timeout_reason(client, now);
    if (why.empty()) continue;
    client.session->cut_off(why);
    lost.push_back(descriptor);
  }
  for (const int descriptor : lost) drop(descriptor);
  if (!clients_.empty()) {
    check_timer_ = loop_.after(check_interval, [this] { check_clients(); });
  }
}

void RpcServer::update_interest(const Client& client) {
  // The next poll reports the hangup, also if the client never reads.
  if (client.session->evicted()) shutdown(client.socket.descriptor(), SHUT_RDWR);
  const bool to_send = !client.session->output().empty() || client.session->closing() ||
                       client.session->unfinished();
  const bool to_read =
      !client.session->busy() && !client.session->unfinished() && !client.session->input_ended();
  loop_.change(client.socket.descriptor(),
               static_cast<short>((to_read ? POLLIN : 0) | (to_send ? POLLOUT : 0)));
}

void RpcServer::on_ready(int descriptor, short events) {
  const auto at = clients_.find(descriptor);
  if (at == clients_.end()) return;
  Client& client = at->second;
  const bool readable = (events & POLLIN) != 0;
  bool alive = !readable || read_from(client);
  // Detects a closed connection even while a request is pending.
  if (!readable && (events & (POLLHUP | POLLERR)) != 0) alive = false;
  client.session->continue_work();
  if (alive) alive = write_to(client, sends_per_poll);
  record_progress(client, EventLoop::now());
  if (!alive || client.session->evicted() ||
      (client.session->closing() && client.session->output().empty())) {
    drop(descriptor);
    return;
  }
  update_interest(client);
}

bool RpcServer::read_from(Client& client) {
  std::array<char, read_bytes> buffer;
  const ssize_t count = recv(client.socket.descriptor(), buffer.data(), buffer.size(), 0);
  if (count < 0) return errno == EAGAIN || errno == EINTR;
  if (count == 0) {
    client.session->end_input();
    return true;
  }
  client.session->receive({buffer.data(), static_cast<std::size_t>(count)});
  return true;
}

bool RpcServer::write_to(Client& client, std::size_t sends_max) {
  for (std::size_t sends = 0; sends < sends_max && !client.session->output().empty(); ++sends) {
    const std::string_view output = client.session->output();
    const ssize_t count =
        send(client.socket.descriptor(), output.data(), output.size(), MSG_NOSIGNAL);
    if (count < 0) return errno == EAGAIN || errno == EINTR;
    client.taken = EventLoop::now();
    client.session->sent(static_cast<std::size_t>(count));
  }
  return true;
}

void RpcServer::drop(int descriptor) {
  loop_.forget(descriptor);
  const auto at = clients_.find(descriptor);
  if (at == clients_.end()) return;
  if (at->second.token_timer) loop_.cancel(*at->second.token_timer);
  // Unread input would turn the close into a reset, which could discard the last response.
  std::array<char, read_bytes> buffer;
  for (int i = 0; i < 64; ++i) {
    if (recv(descriptor, buffer.data(), buffer.size(), MSG_DONTWAIT) <= 0) break;
  }
  clients_.erase(at);
}

void RpcServer::shut_down() {
  if (check_timer_) loop_.cancel(*check_timer_);
  check_timer_.reset();
  acceptor_.reset();
  while (!clients_.empty()) {
    const auto first = clients_.begin();
    first->second.session->end_requests();
    static_cast<void>(write_to(first->second, SIZE_MAX));
    drop(first->first);
  }
}

}  // namespace starling::agent
