#include "io/journal/etcd_client.h"

#include <algorithm>
#include <csignal>
#include <utility>

#include "io/clock.h"
#include "wire/base/check.h"

namespace starling::order {

namespace {

constexpr Duration interrupt_interval = std::chrono::milliseconds(20);
// etcd spends about 100 ms of CPU time on a password.
constexpr Duration authenticate_hedge = std::chrono::milliseconds(400);
// A token can become invalid again while an administrator changes roles.
constexpr int authentications_max = 3;

using Cause = EtcdClient::Cause;

// etcd's protocol identifies an error by its description: several share a gRPC status, and the
// status differs between versions. This is the only place that reads the description.
Cause cause_of(std::string_view description) {
  constexpr std::pair<std::string_view, Cause> known[] = {
      {"invalid auth token", Cause::token},
      {"revision of auth store is old", Cause::token},
      {"revision in header is old", Cause::token},
      {"user name is empty", Cause::token},
      {"authentication is not enabled", Cause::no_authentication},
      {"database space exceeded", Cause::full}};
  for (const auto& [text, cause] : known) {
    if (description.contains(text)) return cause;
  }
  return Cause::other;
}

bool is_login(const etcd::Request& request) {
  return std::string_view(request.method).ends_with("/Authenticate");
}

EtcdClient::Error error_of(const GrpcConnection::Reply& reply) {
  const Cause cause = cause_of(reply.error);
  if (cause == Cause::full) {
    return {.text =
                "etcd is full: its database exceeds the quota; run 'etcdctl compact', 'defrag' and "
                "'alarm disarm', and start etcd with --auto-compaction-retention",
            .refused = true,
            .cause = cause};
  }
  // InvalidArgument, NotFound, PermissionDenied, FailedPrecondition, OutOfRange, Unauthenticated.
  constexpr std::array final_codes{3, 5, 7, 9, 11, 16};
  const bool refused =
      std::ranges::count(final_codes, std::to_underlying(reply.code)) > 0 || cause == Cause::token;
  return {.text = (refused ? "etcd refused the request: " : "") + reply.error,
          .refused = refused,
          .cause = cause};
}

}  // namespace

EtcdClient::EtcdClient(Options options) : options_(std::move(options)) {
  CHECK(!options_.servers.empty());
  for (const ServerUrl& server : options_.servers) connections_.emplace_back(server, options_.tls);
}

EtcdClient::Result EtcdClient::call(const etcd::Request& request, Timing timing) {
  // OpenSSL writes to sockets without MSG_NOSIGNAL.
  [[maybe_unused]] static thread_local const int blocked = [] {
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGPIPE);
    return pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  }();
  bool pending = false;
  for (int attempt = 1;; ++attempt) {
    if (!options_.user.empty() && !token_) {
      const auto password = options_.password();
      if (!password) return std::unexpected(Error{.text = password.error()});
      const Result result = hedge(etcd::authenticate(options_.user, *password), {},
                                  {.timeout = timing.timeout, .hedge = authenticate_hedge});
      if (!result && result.error().cause == Cause::no_authentication) token_ = "";
      logins_max_ = token_ ? connections_.size() : 1;
      if (!token_) {
        preferred_ = (preferred_ + 1) % connections_.size();
        return std::unexpected(Error{.text = result.error().text});
      }
    }
    Result result = hedge(request, token_.value_or(""), timing);
    if (result) return result;
    pending = result.error().pending |= pending;
    if (options_.user.empty() || result.error().cause != Cause::token) return result;
    token_.reset();
    if (attempt == authentications_max) return result;
  }
}

EtcdClient::Result EtcdClient::hedge(const etcd::Request& request, std::string_view token,
                                     Timing timing) {
  struct Attempts {  // shared with the copies of the request that outlive this call
    std::optional<Result> result;
    std::size_t winner = 0, failed = 0;
    std::vector<std::string> errors;
  };
  const std::size_t servers = connections_.size();
  const auto attempts = std::make_shared<Attempts>();
  attempts->errors.resize(servers, "no response");
  const std::size_t first = preferred_;
  std::size_t sent = 0;
  Instant now = io::MonotonicClock::now(), next = now;
  const Instant end = now + timing.timeout;
  // The load pairs with set_interrupted().
  while (!attempts->result && now < end && !interrupted_.load(std::memory_order_relaxed)) {
    if (is_login(request) && token_) return etcd::Response();  // from an earlier login
    if (is_login(request) && logins_pending_ >= logins_max_) {
      drive(interrupt_interval);
    } else if (now >= next || (attempts->failed == sent && sent < servers)) {
      // After failures, only the first round goes on without a pause.
      const std::size_t server = (first + sent++) % servers;
      send_to(server, request, token, [attempts, server](Result result) {
        if (!result && !result.error().refused) {
          attempts->errors[server] = std::move(result.error().text);
          ++attempts->failed;
        } else if (!attempts->result) {
          attempts->result = std::move(result);
          attempts->winner = server;
        }
      });
      next = now + timing.hedge;
    } else {
      drive(std::min(next - now, interrupt_interval));
    }
    now = io::MonotonicClock::now();
  }
  if (!attempts->result) {
    std::string text = "etcd is unavailable:";
    for (std::size_t i = 0; i < servers; ++i) {
      text += " server=" + options_.servers[i].authority() + " (" + attempts->errors[i] + ")";
    }
    return std::unexpected(Error{.text = std::move(text)});
  }
  if (attempts->winner != first) preferred_ = attempts->winner;
  if (!*attempts->result) attempts->result->error().pending = sent > 1;
  return std::move(*attempts->result);
}

void EtcdClient::send_to(std::size_t server, const etcd::Request& request, std::string_view token,
                         std::function<void(Result)> done) {
  const bool login = is_login(request);
  logins_pending_ += login;
  const auto on_reply = [this, login, done = std::move(done)](GrpcConnection::Reply reply) {
    logins_pending_ -= login;
    if (reply.code != GrpcConnection::Code::ok) return done(std::unexpected(error_of(reply)));
    auto response = etcd::decode_response(reply.message);
    if (!response) return done(std::unexpected(Error{.text = "malformed response"}));
    raft_term_ = std::max(raft_term_, response->raft_term);
    if (login) token_ = response->token;
    done(std::move(*response));
  };
  connections_[server].send({request.method, token, request.message}, on_reply);
  connections_[server].drive(false);
}

void EtcdClient::send(const etcd::Request& request,
                      std::function<void(const etcd::Response&)> done) {
  send_to(background_, request, token_.value_or(""), [this, done = std::move(done)](Result result) {
    if (result && done) done(*result);
    if (!result && result.error().cause == Cause::token) token_refused_ = true;
  });
}

void EtcdClient::rotate() {
  // The server that has refused the token is reachable, so it gets the request for a new one.
  if (std::exchange(token_refused_, false) && !options_.user.empty() && logins_pending_ == 0) {
    if (const auto password = options_.password()) {
      send_to(background_, etcd::authenticate(options_.user, *password), {}, [](Result) {});
    }
  }
  background_ = (background_ + 1) % connections_.size();
  send(etcd::status(), [this, server = background_](const etcd::Response& status) {
    if (status.leader == status.member && status.raft_term >= raft_term_) preferred_ = server;
  });
}

void EtcdClient::drive(Duration wait) {
  std::vector<pollfd> waits;
  for (const GrpcConnection& connection : connections_) waits.push_back(connection.wanted());
  ::poll(waits.data(), waits.size(),
         static_cast<int>(std::chrono::ceil<std::chrono::milliseconds>(wait).count()));
  for (std::size_t i = 0; i < waits.size(); ++i) connections_[i].drive(waits[i].revents != 0);
}

}  // namespace starling::order
