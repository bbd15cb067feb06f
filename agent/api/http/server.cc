#include "agent/api/http/server.h"

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <deque>
#include <map>
#include <optional>
#include <unordered_map>
#include <utility>

#include <microhttpd.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include "agent/api/access/auth_throttle.h"
#include "agent/base/acceptor.h"
#include "io/address.h"
#include "node/member/base/durations.h"
#include "node/member/base/go_text.h"

namespace starling::agent {
namespace {

constexpr std::size_t connection_memory = 32 * 1024;
// How often HttpServer::Options::request_time_max is checked.
constexpr Duration deadline_check_interval = std::chrono::milliseconds(500);
// Evicted connections that the library has yet to release. Each loop iteration adds at most one.
constexpr std::size_t closing_connections_max = 16;
constexpr const char* tls_priorities = "NORMAL:-VERS-ALL:+VERS-TLS1.3:+VERS-TLS1.2";

std::string_view text_or_empty(const char* text) {
  return text == nullptr ? std::string_view() : std::string_view(text);
}

int socket_of(MHD_Connection* connection) {
  return MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
}

}  // namespace

class HttpServer::Impl {
 public:
  Impl(EventLoop& loop, Log& log, const HttpRoutes& routes, HttpAccess access,
       const Options& options, ListenSocket listen_socket)
      : loop_(loop),
        log_(log),
        routes_(routes),
        access_(std::move(access)),
        options_(options),
        acceptor_(
            loop, log, std::move(listen_socket), {"agent.http", "http-accept-failed"},
            [this](ListenSocket::Connection accepted) { add_connection(std::move(accepted)); }) {
    access_.set_listen_address(bound().address);
  }
  ~Impl() { shut_down(); }
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;

  bool start();

  const Endpoint& bound() const { return acceptor_.bound(); }
  std::size_t clients() const { return connections_.size(); }
  ClosedConnections closed() const { return closed_; }
  void set_tokens(AccessTokens tokens);

 private:
  struct Exchange;
  struct Connection {
    IpAddress from;
    Instant idle_since;                  // when it was accepted, or its last response was complete
    AccessTokens presented;              // the last correct token
    Exchange* exchange = nullptr;        // the request in progress
    std::optional<Instant> waits_since;  // set while waiting for a complete request
    bool uri_has_nul = false;            // the library would cut the decoded text there
  };
  // A request and its response. The library holds a raw pointer until it calls on_completed().
  struct Exchange : std::enable_shared_from_this<Exchange> {
    Exchange(Impl& on, MHD_Connection* at) : server(on), connection(at) {}

    Impl& server;
    MHD_Connection* const connection;
    HttpRequest request;
    HttpRoutes::Found found;
    IpAddress from;
    bool begun = false;      // the request is complete and has been dispatched
    bool suspended = false;  // the library does not poll the connection
    bool queued = false;     // waiting in queue_ for a time slice
    bool has_slice = false;
    bool authorized = false;      // its route requires a privilege, which the client has
    std::size_t large_bytes = 0;  // its share of large_bodies_bytes_max
    std::optional<HttpResponse> response;
    EventLoop::TimerId token_timer = 0;
    // Used while the response is being sent.
    std::unique_ptr<HttpBody> rest;
    std::string chunk;
    std::size_t taken = 0;  // bytes of the current chunk that were already sent
    bool woken = false;
  };

  // libmicrohttpd callbacks. The void pointers are the ones registered with the library.
  static void on_connection(void* impl, MHD_Connection* connection, void** context,
                            MHD_ConnectionNotificationCode what);
  static void* on_uri(void* impl, const char* uri, MHD_Connection* connection);
  static MHD_Result on_request(void* impl, MHD_Connection* connection, const char* path,
                               const char* method, const char* version, const char* body,
                               std::size_t* body_bytes, void** context);
  static void on_completed(void* impl, MHD_Connection* connection, void** context,
                           MHD_RequestTerminationCode how);
  static ssize_t on_body_read(void* exchange, std::uint64_t position, char* buffer,
                              std::size_t bytes);

  MHD_Result begin(MHD_Connection* connection, const char* path, const char* method,
                   void** context);
  // Reserves memory for a request body of `bytes`, or returns the response that refuses it.
  std::optional<HttpResponse> reserve_body(Exchange& exchange, std::size_t bytes);
  HttpAccess::Decision authorize(const Exchange& exchange, Privilege required) const;
  // Returns the refusal unless `token` has the privilege. `throttled` is true if the caller has
  // recorded the attempt.
  std::optional<HttpResponse> verify(Exchange& exchange, std::string_view token, Privilege required,
                                     bool throttled);
  void dispatch(Exchange& exchange);
  void admit(Exchange& exchange, const HttpRoute& route);
  void respond(Exchange& exchange, HttpResponse response);
  static MHD_Result send(Exchange& exchange);
  static std::string_view header(const Exchange& exchange, const char* name) {
    return text_or_empty(MHD_lookup_connection_value(exchange.connection, MHD_HEADER_KIND, name));
  }
  // Returns nullptr after disconnect().
  Connection* connection_of(MHD_Connection* connection);

  // Returns true if the exchange may run now. Otherwise suspends it and queues it for later.
  bool acquire_slice(Exchange& exchange);
  void grant_slices();
  template <class Work>
  auto timed(Work&& work);

  static void suspend(Exchange& exchange);
  void resume(Exchange& exchange);
  void resume_soon(Exchange& exchange);
  void watch_for_disconnect(Exchange& exchange);
  void add_connection(ListenSocket::Connection accepted);
  // Evicts a connection if a new one would exceed a limit. Returns false if it cannot.
  bool make_space(const IpAddress& from);
  void disconnect(int socket);
  void run_soon();
  void run();
  void check_deadlines();
  void shut_down();

  EventLoop& loop_;
  Log& log_;
  const HttpRoutes& routes_;
  HttpAccess access_;
  const Options options_;
  Acceptor acceptor_;  // libmicrohttpd stops accepting, or spins, when descriptors run out
  AuthThrottle throttle_;
  ClosedConnections closed_;
  MHD_Daemon* daemon_ = nullptr;
  int poll_descriptor_ = -1;
  std::map<int, Connection> connections_;  // by socket
  std::unordered_map<const Exchange*, std::shared_ptr<Exchange>> exchanges_;
  EventLoop::TimerId run_timer_ = 0, check_timer_ = 0;
  std::size_t large_bytes_ = 0;  // the sum of Exchange::large_bytes
  Duration spent_{};             // time spent in handlers and bodies in this loop iteration
  std::deque<std::weak_ptr<Exchange>> queue_;  // exchanges waiting for a time slice
  bool closing_ = false;
};

bool HttpServer::Impl::start() {
  unsigned flags = MHD_USE_EPOLL | MHD_ALLOW_SUSPEND_RESUME | MHD_USE_NO_LISTEN_SOCKET;
  const auto text = [](const std::string& pem) { return const_cast<char*>(pem.c_str()); };
  std::vector<MHD_OptionItem> tls_options;
  if (!options_.tls_key.empty()) {
    flags |= MHD_USE_TLS;
    tls_options.push_back({MHD_OPTION_HTTPS_PRIORITIES, 0, const_cast<char*>(tls_priorities)});
    tls_options.push_back({MHD_OPTION_HTTPS_MEM_KEY, 0, text(options_.tls_key)});
    tls_options.push_back({MHD_OPTION_HTTPS_MEM_CERT, 0, text(options_.tls_certificate)});
  }
  tls_options.push_back({MHD_OPTION_END, 0, nullptr});
  // clang-format off
  daemon_ = MHD_start_daemon(
      flags, 0, nullptr, nullptr, &on_request, this,
      MHD_OPTION_CONNECTION_LIMIT,
          static_cast<unsigned>(options_.clients_max + closing_connections_max),
      MHD_OPTION_CONNECTION_MEMORY_LIMIT, connection_memory,
      MHD_OPTION_CONNECTION_TIMEOUT, static_cast<unsigned>(in_seconds(options_.stall_time_max)),
      MHD_OPTION_NOTIFY_CONNECTION, &on_connection, this,
      MHD_OPTION_URI_LOG_CALLBACK, &on_uri, this,
      MHD_OPTION_NOTIFY_COMPLETED, &on_completed, this,
      MHD_OPTION_ARRAY, tls_options.data(),
      MHD_OPTION_END);
  // clang-format on
  if (daemon_ == nullptr) return false;
  const MHD_DaemonInfo* const info = MHD_get_daemon_info(daemon_, MHD_DAEMON_INFO_EPOLL_FD);
  poll_descriptor_ = info->epoll_fd;
  loop_.watch(poll_descriptor_, POLLIN, [this](short) { run(); });
  return true;
}

// If the library rejects the connection, it closes the socket.
void HttpServer::Impl::add_connection(ListenSocket::Connection accepted) {
  if (!make_space(accepted.from)) {
    ++closed_.refused;
    log_.count_limit("http_clients", "refused=" + io::to_text(accepted.from));
    return;
  }
  io::SocketAddress from;
  io::to_socket_address({accepted.from, 0}, io::family_of(accepted.from), io::Zone::none, from);
  const int socket = accepted.socket.release();
  if (MHD_add_connection(daemon_, socket, from.get(), from.bytes) != MHD_YES) {
    ++closed_.refused;
    return run_soon();
  }
  const Instant now = EventLoop::now();
  connections_[socket] = {
      .from = accepted.from, .idle_since = now, .presented = {}, .waits_since = now};
  if (check_timer_ == 0)
    check_timer_ = loop_.after(deadline_check_interval, [this] { check_deadlines(); });
  run_soon();
}

bool HttpServer::Impl::make_space(const IpAddress& from) {
  const auto of_source = std::ranges::count_if(
      connections_, [&](const auto& entry) { return entry.second.from == from; });
  const bool source_is_full = std::cmp_greater_equal(of_source, options_.clients_of_source_max);
  if (!source_is_full && connections_.size() < options_.clients_max) return true;
  std::vector<EvictableConnection> candidates;
  for (const auto& [socket, connection] : connections_) {
    const bool has_token = connection.presented.highest() != Privilege::none;
    const bool is_served = connection.exchange != nullptr && connection.exchange->authorized;
    if ((has_token && is_served) || (source_is_full && connection.from != from)) continue;
    candidates.push_back({.socket = socket,
                          .from = connection.from,
                          .idle_since = connection.idle_since,
                          .last_resort = has_token || is_served});
  }
  const std::optional<int> evicted = connection_to_evict(candidates);
  if (!evicted) return false;
  ++closed_.evicted;
  log_.count_limit("http_clients", "evicted=" + io::to_text(connections_.at(*evicted).from));
  disconnect(*evicted);
  acceptor_.end_batch();
  return true;
}

// The library owns the socket, and closes it in its next run.
void HttpServer::Impl::disconnect(int socket) {
  Exchange* const exchange = connections_.at(socket).exchange;
  connections_.erase(socket);
  loop_.forget(socket);
  shutdown(socket, SHUT_RDWR);
  if (exchange != nullptr) {
    loop_.cancel(std::exchange(exchange->token_timer, 0));
    resume(*exchange);
  }
  run_soon();
}

void HttpServer::Impl::set_tokens(AccessTokens tokens) {
  access_.set_tokens(std::move(tokens));
  for (auto next = connections_.begin(); next != connections_.end();) {
    const auto& [socket, connection] = *next++;
    if (!access_.tokens().revokes(connection.presented)) continue;
    ++closed_.revoked;
    log_.refused("http-token-revoked")
        .warn("agent.http: Token revoked, closing connection: from={}",
              io::to_text(connection.from));
    disconnect(socket);
  }
}

void HttpServer::Impl::run_soon() {
  loop_.cancel(run_timer_);
  run_timer_ = loop_.after(Duration::zero(), [this] { run(); });
}

void HttpServer::Impl::run() {
  loop_.cancel(std::exchange(run_timer_, 0));
  spent_ = {};
  grant_slices();
  MHD_run(daemon_);
  if (!queue_.empty()) return run_soon();
  MHD_UNSIGNED_LONG_LONG wait_ms = 0;
  if (MHD_get_timeout(daemon_, &wait_ms) != MHD_YES) return;
  // A callback may already have scheduled the next run.
  if (run_timer_ != 0) return;
  run_timer_ = loop_.after(std::chrono::milliseconds(wait_ms), [this] { run(); });
}

bool HttpServer::Impl::acquire_slice(Exchange& exchange) {
  if (std::exchange(exchange.has_slice, false)) return true;
  if (spent_ < iteration_budget && queue_.empty()) return true;
  if (!std::exchange(exchange.queued, true)) queue_.push_back(exchange.weak_from_this());
  suspend(exchange);
  return false;
}

// Resumes the first two queued exchanges. Each takes well under a millisecond.
void HttpServer::Impl::grant_slices() {
  constexpr int slices_at_once = 2;
  for (int given = 0; given < slices_at_once && !queue_.empty();) {
    const auto next = queue_.front().lock();
    queue_.pop_front();
    if (!next) continue;
    next->queued = false;
    if (!next->suspended) continue;
    next->has_slice = true;
    next->suspended = false;
    MHD_resume_connection(next->connection);
    ++given;
  }
}

template <class Work>
auto HttpServer::Impl::timed(Work&& work) {
  const Instant start = EventLoop::now();
  const auto result = work();
  spent_ += EventLoop::now() - start;
  return result;
}

HttpServer::Impl::Connection* HttpServer::Impl::connection_of(MHD_Connection* connection) {
  const auto at = connections_.find(socket_of(connection));
  return at == connections_.end() ? nullptr : &at->second;
}

void HttpServer::Impl::on_connection(void* impl, MHD_Connection* connection, void**,
                                     MHD_ConnectionNotificationCode what) {
  Impl& self = *static_cast<Impl*>(impl);
  const int socket = socket_of(connection);
  if (what != MHD_CONNECTION_NOTIFY_CLOSED) return;
  self.loop_.forget(socket);
  self.connections_.erase(socket);
}

// Closes connections that missed the request deadline. The scheduled run also lets the library
// release connections that it has closed.
void HttpServer::Impl::check_deadlines() {
  check_timer_ = 0;
  const Instant now = EventLoop::now();
  for (auto& [socket, connection] : connections_) {
    if (now - connection.waits_since.value_or(now) < options_.request_time_max) continue;
    connection.waits_since.reset();
    shutdown(socket, SHUT_RDWR);  // the library sees the closed socket and cleans up
  }
  run_soon();
  if (!connections_.empty())
    check_timer_ = loop_.after(deadline_check_interval, [this] { check_deadlines(); });
}

void* HttpServer::Impl::on_uri(void* impl, const char* uri, MHD_Connection* connection) {
  if (Connection* const state = static_cast<Impl*>(impl)->connection_of(connection)) {
    state->uri_has_nul = text_or_empty(uri).contains("%00");
  }
  return nullptr;
}

MHD_Result HttpServer::Impl::begin(MHD_Connection* connection, const char* path, const char* method,
                                   void** context) {
  const auto exchange = std::make_shared<Exchange>(*this, connection);
  exchanges_.emplace(exchange.get(), exchange);
  *context = exchange.get();
  HttpRequest& request = exchange->request;
  request.method = std::string_view(method) == "HEAD" ? "GET" : method;
  request.path = path;
  request.accept = header(*exchange, "Accept");
  request.last_event_id = header(*exchange, "Last-Event-ID");
  exchange->found = routes_.find(request.method, request.path);
  const auto add = [](void* arguments, MHD_ValueKind, const char* key, const char* value) {
    static_cast<std::vector<std::pair<std::string, std::string>>*>(arguments)->emplace_back(
        key, text_or_empty(value));
    return MHD_YES;
  };
  MHD_get_connection_values(connection, MHD_GET_ARGUMENT_KIND, add, &request.arguments);
  Connection& state = *connection_of(connection);
  state.exchange = exchange.get();
  exchange->from = state.from;
  const std::string length(header(*exchange, "Content-Length"));
  exchange->response = state.uri_has_nul
                           ? http_error(400, "the URL must not contain %00")
                           : reserve_body(*exchange, std::strtoull(length.c_str(), nullptr, 10));
  return exchange->response ? send(*exchange) : MHD_YES;
}

MHD_Result HttpServer::Impl::on_request(void* impl, MHD_Connection* connection, const char* path,
                                        const char* method, const char*, const char* body,
                                        std::size_t* body_bytes, void** context) {
  Impl& self = *static_cast<Impl*>(impl);
  if (self.closing_ || self.connection_of(connection) == nullptr) return MHD_NO;
  if (*context == nullptr) return self.begin(connection, path, method, context);
  Exchange& exchange = *static_cast<Exchange*>(*context);
  if (*body_bytes > 0) {
    // The library cannot respond in the middle of a chunked body, so a refusal closes the socket.
    if (self.reserve_body(exchange, exchange.request.body.size() + *body_bytes)) return MHD_NO;
    exchange.request.body.append(body, *body_bytes);
    *body_bytes = 0;
    return MHD_YES;
  }
  if (!exchange.begun) {
    if (Connection* const state = self.connection_of(connection)) state->waits_since.reset();
    if (!self.acquire_slice(exchange)) return MHD_YES;
    exchange.begun = true;
    self.timed([&] {
      self.dispatch(exchange);
      return true;
    });
  }
  if (exchange.response) return send(exchange);
  suspend(exchange);
  return MHD_YES;
}

std::optional<HttpResponse> HttpServer::Impl::reserve_body(Exchange& exchange, std::size_t bytes) {
  if (bytes <= std::max(http_body_bytes_usual, exchange.large_bytes)) return std::nullopt;
  const HttpRoute* const route = exchange.found.route;
  const std::size_t bytes_max = route == nullptr ? http_body_bytes_usual : route->body_bytes_max;
  if (bytes > bytes_max) {
    return http_error(413, "request body too large: bytes_max=" + std::to_string(bytes_max));
  }
  if (exchange.large_bytes == 0) {
    HttpAccess::Decision decision = authorize(exchange, Privilege::admin);
    if (decision.refusal) return std::move(decision.refusal);
    // This comparison counts as an attempt, or it would bypass the throttle.
    const bool throttled = !access_.tokens().bypasses_throttle(*decision.token);
    if (throttled && throttle_.record_attempt(exchange.from, EventLoop::now()) > Duration::zero()) {
      return http_error(429, "too many invalid tokens from this address");
    }
    if (auto refusal = verify(exchange, *decision.token, Privilege::admin, throttled))
      return refusal;
    exchange.authorized = true;
  }
  if (large_bytes_ - exchange.large_bytes + bytes > large_bodies_bytes_max) {
    log_.count_limit("http_bodies", "from=" + io::to_text(exchange.from));
    return http_busy("too many large requests at once");
  }
  large_bytes_ += bytes - exchange.large_bytes;
  exchange.large_bytes = bytes;
  exchange.request.body.reserve(bytes);
  return std::nullopt;
}

HttpAccess::Decision HttpServer::Impl::authorize(const Exchange& exchange,
                                                 Privilege required) const {
  return access_.authorize(required, {.host = header(exchange, "Host"),
                                      .authorization = header(exchange, "Authorization"),
                                      .origin = header(exchange, "Origin"),
                                      .fetch_site = header(exchange, "Sec-Fetch-Site")});
}

std::optional<HttpResponse> HttpServer::Impl::verify(Exchange& exchange, std::string_view token,
                                                     Privilege required, bool throttled) {
  // Only this request's token counts, because a proxy uses one connection for several clients.
  AccessTokens presented;
  if (!access_.tokens().verify(token, presented)) {
    log_.refused("http-token")
        .warn("agent.http: Invalid token: from={}", io::to_text(exchange.from));
    return HttpAccess::wrong_token();
  }
  if (throttled) throttle_.right(exchange.from);
  if (Connection* const state = connection_of(exchange.connection)) state->presented = presented;
  if (presented.highest() >= required) return std::nullopt;
  log_.refused("http-permission-denied")
      .warn("agent.http: Permission denied: from={} route={}", io::to_text(exchange.from),
            exchange.found.route->path);
  return http_error(403, permission_error(false));
}

void HttpServer::Impl::dispatch(Exchange& exchange) {
  HttpRequest& request = exchange.request;
  HttpRoutes::Found& found = exchange.found;
  if (found.route == nullptr) {
    if (found.allowed.empty()) {
      return respond(exchange, http_error(404, "unknown path: GET /v1/ lists the routes"));
    }
    HttpResponse response = http_error(405, "method not allowed: use " + found.allowed);
    response.headers.emplace_back("Allow", found.allowed);
    return respond(exchange, std::move(response));
  }
  request.name = std::move(found.name);
  // CSRF protection: another site cannot send this content type without a CORS preflight.
  if (request.method == "POST" && !found.route->raw_body &&
      !to_lower(header(exchange, "Content-Type")).starts_with(json_type)) {
    return respond(exchange, http_error(415, "Content-Type must be application/json"));
  }
  admit(exchange, *found.route);
}

void HttpServer::Impl::admit(Exchange& exchange, const HttpRoute& route) {
  Privilege required = route.privilege;
  for (const auto& [key, value] : exchange.request.arguments) {
    if (!key.empty() && key == route.admin_parameter) required = Privilege::admin;
  }
  const auto handle = [&route, required](Exchange& one) {
    one.authorized = required != Privilege::none;
    route.handler(one.request, [weak = one.weak_from_this()](HttpResponse response) {
      if (const auto locked = weak.lock()) locked->server.respond(*locked, std::move(response));
    });
  };
  HttpAccess::Decision decision = authorize(exchange, required);
  if (decision.refusal) return respond(exchange, std::move(*decision.refusal));
  if (!decision.token) return handle(exchange);
  const bool throttled = !access_.tokens().bypasses_throttle(*decision.token);
  const auto compare = [this, handle, throttled, token = std::move(*decision.token), required,
                        &exchange] {
    exchange.token_timer = 0;
    auto refusal = verify(exchange, token, required, throttled);
    if (refusal) return respond(exchange, std::move(*refusal));
    handle(exchange);
  };
  if (!throttled) return compare();
  const Duration wait = throttle_.record_attempt(exchange.from, EventLoop::now());
  if (wait == Duration::zero()) return compare();
  // The reference stays valid: on_completed() cancels this timer before it destroys the exchange.
  exchange.token_timer = loop_.after(wait, compare);
}

void HttpServer::Impl::respond(Exchange& exchange, HttpResponse response) {
  if (exchange.response) return;
  exchange.response = std::move(response);
  resume(exchange);
}

MHD_Result HttpServer::Impl::send(Exchange& exchange) {
  HttpResponse& response = *exchange.response;
  MHD_Response* mhd_response = nullptr;
  if (response.rest) {
    exchange.chunk = std::move(response.body);
    exchange.rest = std::move(response.rest);
    exchange.rest->on_wake([weak = exchange.weak_from_this()] {
      const auto locked = weak.lock();
      if (!locked) return;
      locked->woken = true;
      locked->server.resume_soon(*locked);
    });
    mhd_response = MHD_create_response_from_callback(MHD_SIZE_UNKNOWN, connection_memory,
                                                     &on_body_read, &exchange, nullptr);
  } else {
    mhd_response = MHD_create_response_from_buffer(response.body.size(), response.body.data(),
                                                   MHD_RESPMEM_MUST_COPY);
  }
  if (mhd_response == nullptr) return MHD_NO;
  const auto add = [&](const char* name, const std::string& value) {
    MHD_add_response_header(mhd_response, name, value.c_str());
  };
  add("Content-Type", std::string(response.type));
  add("Cache-Control", "no-store");
  add("X-Content-Type-Options", "nosniff");
  for (const auto& [name, value] : response.headers) add(name.c_str(), value);
  const MHD_Result result = MHD_queue_response(exchange.connection, response.status, mhd_response);
  MHD_destroy_response(mhd_response);
  return result;
}

ssize_t HttpServer::Impl::on_body_read(void* of, std::uint64_t, char* buffer, std::size_t bytes) {
  Exchange& exchange = *static_cast<Exchange*>(of);
  if (exchange.server.closing_ || exchange.server.connection_of(exchange.connection) == nullptr)
    return MHD_CONTENT_READER_END_WITH_ERROR;
  if (exchange.taken == exchange.chunk.size()) {
    exchange.server.loop_.forget(socket_of(exchange.connection));  // undoes watch_for_disconnect()
    exchange.chunk.clear();
    exchange.taken = 0;
    if (!exchange.rest) return MHD_CONTENT_READER_END_OF_STREAM;
    if (!exchange.server.acquire_slice(exchange)) return 0;
    exchange.woken = false;
    const HttpBody::Then then =
        exchange.server.timed([&] { return exchange.rest->read(exchange.chunk); });
    if (then == HttpBody::Then::failed) return MHD_CONTENT_READER_END_WITH_ERROR;
    if (then == HttpBody::Then::end) exchange.rest.reset();
    if (exchange.chunk.empty()) {
      if (!exchange.rest) return MHD_CONTENT_READER_END_OF_STREAM;
      suspend(exchange);
      if (then == HttpBody::Then::more || exchange.woken) {
        exchange.server.resume_soon(exchange);
      } else if (exchange.request.method == "GET") {  // a query's response ends at its timeout
        exchange.server.watch_for_disconnect(exchange);
      }
      return 0;
    }
  }
  const std::size_t count = std::min(bytes, exchange.chunk.size() - exchange.taken);
  std::memcpy(buffer, exchange.chunk.data() + exchange.taken, count);
  exchange.taken += count;
  return static_cast<ssize_t>(count);
}

void HttpServer::Impl::on_completed(void* impl, MHD_Connection* connection, void** context,
                                    MHD_RequestTerminationCode) {
  Impl& self = *static_cast<Impl*>(impl);
  if (*context != nullptr) {
    const auto at = self.exchanges_.find(static_cast<const Exchange*>(*context));
    if (at != self.exchanges_.end()) {
      self.loop_.cancel(at->second->token_timer);
      self.large_bytes_ -= at->second->large_bytes;
      self.exchanges_.erase(at);
    }
    *context = nullptr;
  }
  // Start the deadline for the next request.
  if (Connection* const state = self.connection_of(connection)) {
    state->waits_since = state->idle_since = EventLoop::now();
    state->exchange = nullptr;
  }
}

void HttpServer::Impl::suspend(Exchange& exchange) {
  MHD_suspend_connection(exchange.connection);
  exchange.suspended = true;
}

void HttpServer::Impl::resume(Exchange& exchange) {
  if (!std::exchange(exchange.suspended, false)) return;
  MHD_resume_connection(exchange.connection);
  run_soon();
}

// Resumes via the queue, so that other requests go first and wake() does not reenter its caller.
void HttpServer::Impl::resume_soon(Exchange& exchange) {
  if (!exchange.suspended || std::exchange(exchange.queued, true)) return;
  queue_.push_back(exchange.weak_from_this());
  run_soon();
}

// Used while a body waits. The library does not poll a suspended connection, so a disconnected
// client would otherwise occupy its slot until the next write.
void HttpServer::Impl::watch_for_disconnect(Exchange& exchange) {
  const int socket = socket_of(exchange.connection);
  loop_.watch(socket, POLLRDHUP, [this, socket, weak = exchange.weak_from_this()](short) {
    loop_.forget(socket);
    const auto locked = weak.lock();
    if (!locked) return;
    locked->rest.reset();
    resume_soon(*locked);
  });
}

void HttpServer::Impl::shut_down() {
  if (daemon_ == nullptr) return;
  // Flush completed responses, such as the response to a leave.
  for (int i = 0; i < 3; ++i) MHD_run(daemon_);
  closing_ = true;
  for (const auto& [plain, exchange] : exchanges_) {
    loop_.cancel(exchange->token_timer);
    if (std::exchange(exchange->suspended, false)) MHD_resume_connection(exchange->connection);
  }
  MHD_run(daemon_);  // closes the resumed connections
  loop_.cancel(run_timer_);
  loop_.cancel(check_timer_);
  loop_.forget(poll_descriptor_);
  MHD_stop_daemon(std::exchange(daemon_, nullptr));
}

HttpServer::HttpServer(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
HttpServer::~HttpServer() = default;

std::expected<std::unique_ptr<HttpServer>, std::string> HttpServer::listen(
    const std::string& address, EventLoop& loop, Log& log, const HttpRoutes& routes,
    HttpAccess access, const Options& options) {
  if (!unix_path_of(address).empty()) return std::unexpected("http_addr must be host:port");
  auto listen_socket = ListenSocket::open(address);
  if (!listen_socket) return std::unexpected(listen_socket.error());
  auto impl = std::make_unique<Impl>(loop, log, routes, std::move(access), options,
                                     std::move(*listen_socket));
  if (!impl->start()) {
    return std::unexpected(options.tls_key.empty()
                               ? "failed to start libmicrohttpd"
                               : "failed to start TLS: check http_tls_cert and http_tls_key");
  }
  return std::unique_ptr<HttpServer>(new HttpServer(std::move(impl)));
}

const Endpoint& HttpServer::bound() const {
  return impl_->bound();
}
std::size_t HttpServer::clients() const {
  return impl_->clients();
}
ClosedConnections HttpServer::closed() const {
  return impl_->closed();
}
void HttpServer::set_tokens(AccessTokens tokens) {
  impl_->set_tokens(std::move(tokens));
}

}  // namespace starling::agent
