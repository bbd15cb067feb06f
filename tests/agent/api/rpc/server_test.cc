#include "agent/api/rpc/server.h"

#include <future>
#include <thread>

#include <gtest/gtest.h>
#include <netinet/tcp.h>

#include "agent/base/dns/addresses.h"
#include "agent/cli/rpc_client.h"
#include "io/address.h"
#include "tests/agent/api/server_fixture.h"
#include "tests/agent/cli/replay.h"
#include "tests/agent/timeouts.h"
#include "tests/node/member/member_event.h"

namespace starling::agent {
namespace {

using namespace std::chrono_literals;

// Disables all timeouts, because a test may be descheduled. Tests of a timeout set it explicitly.
RpcOptions without_timeouts(const RpcAccess& access = {}) {
  return {.access = access, .handshake_timeout = {}, .request_timeout = {}, .stall_timeout = {}};
}

// A server with its event loop on a separate thread.
struct RpcServerFixture : StartedBackend {
  std::unique_ptr<RpcServer> server;
  std::string address;
  std::size_t wrong_tokens = 0;  // compared since count_wrong_tokens(), on the loop's thread
  std::thread thread;

  explicit RpcServerFixture(const RpcOptions& options = without_timeouts()) {
    auto started = RpcServer::listen("127.0.0.1:0", loop, service, options);
    EXPECT_TRUE(started);
    server = std::move(*started);
    address = format_endpoint(server->bound());
    thread = std::thread([this] { loop.run(); });
  }
  ~RpcServerFixture() {
    loop.post([this] { loop.stop(); });
    thread.join();
  }
  // Runs on the server's thread and waits for it.
  template <class Call>
  auto on_loop(Call call) {
    std::promise<decltype(call())> result;
    loop.post([&] { result.set_value(call()); });
    return result.get_future().get();
  }
  // Waits until the server has read earlier input and responded, unless the response is delayed.
  void settle() {
    for (int i = 0; i < 20; ++i) on_loop([] { return true; });
  }
  // Evaluates `look` on the loop after `time`. Timers run in deadline order even when the loop is
  // late, so exactly the earlier timers have run by then.
  std::future<std::size_t> look_after(Duration time, std::function<std::size_t()> look) {
    const auto found = std::make_shared<std::promise<std::size_t>>();
    on_loop([&] { return loop.after(time, [look, found] { found->set_value(look()); }); });
    return found->get_future();
  }
  bool comes_to_clients(std::size_t count) {
    return eventually([&] { return on_loop([&] { return server->clients(); }) == count; });
  }
  void count_wrong_tokens() {
    on_loop([&] {
      return log.listen([this](const LogLine& line) {
        wrong_tokens += line.text.find("wrong token") != std::string::npos ? 1 : 0;
      });
    });
  }
};

int dial(const RpcServerFixture& f, std::uint32_t source = INADDR_LOOPBACK) {
  const int socket = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  sockaddr_in here{};
  here.sin_family = AF_INET;
  here.sin_addr.s_addr = htonl(source);
  EXPECT_EQ(bind(socket, reinterpret_cast<sockaddr*>(&here), sizeof here), 0);
  sockaddr_in there{};
  there.sin_family = AF_INET;
  there.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  there.sin_port = htons(f.server->bound().port);
  EXPECT_EQ(connect(socket, reinterpret_cast<sockaddr*>(&there), sizeof there), 0);
  return socket;
}

TEST(RpcServer, ServesClientsConcurrently) {
  RpcServerFixture f;
  auto first = cli::RpcClient::connect(f.address, "");
  auto second = cli::RpcClient::connect(f.address, "");
  ASSERT_TRUE(first && second) << first.error();
  EXPECT_TRUE(first->event({.name = "x", .payload = {}, .coalesce = false}));
  const auto expect_no_member = [](const MemberInfo&) { ADD_FAILURE(); };
  EXPECT_TRUE(second->members_filtered({}, expect_no_member));
  EXPECT_EQ(second->members_filtered({.name = "((", .status = "", .tags = {}}, expect_no_member)
                .error()
                .text,
            "client closed");
  EXPECT_TRUE(first->event({.name = "y", .payload = {}, .coalesce = false}));
}

TEST(RpcServer, SendsLongListsInPieces) {
  RpcServerFixture f;
  constexpr std::size_t many = 100'000;  // far more than the buffers of a socket hold
  f.on_loop([&] {
    for (std::size_t i = 0; i < many; ++i) f.mirror.apply(joined("member-" + std::to_string(i)));
    return true;
  });
  auto client = cli::RpcClient::connect(f.address, "");
  ASSERT_TRUE(client);
  for (int round = 0; round < 2; ++round) {
    std::size_t count = 0;
    EXPECT_TRUE(client->members_filtered({}, [&](const MemberInfo& member) {
      count += member.tags == Tags{{"role", "web"}} ? 1 : 0;
    }));
    EXPECT_EQ(count, many);
    EXPECT_TRUE(client->event({.name = "x", .payload = {}, .coalesce = false}));
  }
}

TEST(RpcServer, PublishesToStreams) {
  RpcServerFixture f;
  auto client = cli::RpcClient::connect(f.address, "");
  ASSERT_TRUE(client);
  ASSERT_TRUE(client->stream({.type = "user"}));
  HandlerEvent event;
  event.kind = HandlerEvent::Kind::user;
  event.name = "deploy";
  f.loop.post([&] { f.server->publish(event, false); });
  const auto record = client->next_record(-1);
  ASSERT_TRUE(record && *record);
  EXPECT_NE((*record)->body.find("deploy"), std::string::npos);
}

// Reads `bytes` bytes, or until the server closes the connection.
std::string read_some(int socket, std::size_t bytes) {
  timeval timeout{.tv_sec = 60, .tv_usec = 0};
  setsockopt(socket, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
  std::string got;
  std::array<char, 256> buffer;
  while (got.size() < bytes) {
    const ssize_t count = recv(socket, buffer.data(), buffer.size(), 0);
    if (count <= 0) break;
    got.append(buffer.data(), static_cast<std::size_t>(count));
  }
  return got;
}

TEST(RpcServer, RespondsBeforeClosing) {
  RpcServerFixture f;
  const int socket = dial(f);
  const std::string request = cli::from_hex("82a7436f6d6d616e64a76d656d62657273a353657107");
  send(socket, request.data(), request.size(), MSG_NOSIGNAL);
  const std::string answer = read_some(socket, SIZE_MAX);
  close(socket);
  EXPECT_EQ(answer,
            cli::from_hex("82a54572726f72b248616e647368616b65207265717569726564a353657107"));
}

// Like `nc -N` and shell scripts, the client sends everything and shuts down its sending side
// before it reads.
TEST(RpcServer, RespondsToHalfClosedClient) {
  RpcServerFixture f;
  std::string requests, answers;
  append(requests, RequestHeader{.command = "handshake", .sequence = 1});
  append(requests, HandshakeRequest{.version = 1});
  append(answers, ResponseHeader{.error = "", .sequence = 1});
  for (std::uint64_t sequence = 2; sequence < 5; ++sequence) {
    append(requests, RequestHeader{.command = "event", .sequence = sequence});
    append(requests, EventRequest{.name = "e", .payload = {}, .coalesce = false});
    append(answers, ResponseHeader{.error = "", .sequence = sequence});
  }
  const io::File socket(dial(f));
  send(socket.descriptor(), requests.data(), requests.size(), MSG_NOSIGNAL);
  shutdown(socket.descriptor(), SHUT_WR);
  EXPECT_EQ(read_some(socket.descriptor(), SIZE_MAX), answers);
}

TEST(RpcServer, EnablesTcpKeepalive) {
  RpcServerFixture f;
  const io::File socket(dial(f));
  int client = -1;
  for (int i = 0; i < 1000 && client < 0; ++i) {
    // The only descriptor with this peer.
    client = f.on_loop([&] {
      for (int candidate = 3; candidate < 1024; ++candidate) {
        sockaddr_in peer{}, own{};
        socklen_t size = sizeof peer, own_size = sizeof own;
        if (getpeername(candidate, reinterpret_cast<sockaddr*>(&peer), &size) != 0) continue;
        getsockname(socket.descriptor(), reinterpret_cast<sockaddr*>(&own), &own_size);
        if (peer.sin_port == own.sin_port) return candidate;
      }
      return -1;
    });
    std::this_thread::sleep_for(1ms);
  }
  ASSERT_GE(client, 0);
  const auto option = [&](int level, int name) {
    int value = -1;
    socklen_t size = sizeof value;
    getsockopt(client, level, name, &value, &size);
    return value;
  };
  EXPECT_EQ(option(SOL_SOCKET, SO_KEEPALIVE), 1);
  EXPECT_EQ(option(IPPROTO_TCP, TCP_KEEPIDLE), 15);
  EXPECT_EQ(option(IPPROTO_TCP, TCP_KEEPINTVL), 15);
}

TEST(RpcServer, RefusesTooManyAuthenticatedClients) {
  RpcServerFixture f;
  std::vector<cli::RpcClient> clients;
  for (std::size_t i = 0; i < RpcOptions{}.clients_max; ++i) {
    clients.push_back(cli::RpcClient::connect(io::to_text(f.server->bound()), "").value());
  }
  const int socket = dial(f);
  char byte = 0;
  EXPECT_EQ(recv(socket, &byte, 1, 0), 0);
  EXPECT_EQ(f.on_loop([&] { return f.server->clients(); }), RpcOptions{}.clients_max);
  close(socket);
  clients.clear();
  EXPECT_TRUE(f.comes_to_clients(0));
}

// Whether the server closes the connection within this time.
bool closes_within(int socket, Duration timeout) {
  const Instant start = EventLoop::now();
  timeval wait{.tv_sec = 0, .tv_usec = 20'000};
  setsockopt(socket, SOL_SOCKET, SO_RCVTIMEO, &wait, sizeof wait);
  char buffer[4096];
  while (EventLoop::now() - start < timeout) {
    const ssize_t count = recv(socket, buffer, sizeof buffer, 0);
    if (count == 0 || (count < 0 && errno != EAGAIN)) return true;
  }
  return false;
}

std::string greeting() {
  std::string bytes;
  append(bytes, RequestHeader{.command = "handshake", .sequence = 1});
  append(bytes, HandshakeRequest{.version = 1});
  return bytes;
}

void send_text(int socket, std::string_view bytes) {
  static_cast<void>(send(socket, bytes.data(), bytes.size(), MSG_NOSIGNAL));
}

// Connects, sends `request` and expects `response`. Returns the socket. Retries if the server
// disconnects, because a descheduled test can miss the handshake timeout.
int introduce(const RpcServerFixture& f, const std::string& sends, const std::string& expects) {
  for (int tries = 0; tries < 10; ++tries) {
    const int socket = dial(f);
    send_text(socket, sends);
    if (read_some(socket, expects.size()) == expects) return socket;
    close(socket);
  }
  ADD_FAILURE() << "the server disconnected every attempt";
  return -1;
}

const std::string welcome = [] {
  std::string bytes;
  append(bytes, ResponseHeader{.error = "", .sequence = 1});
  return bytes;
}();

TEST(RpcServer, DisconnectsClientWithoutHandshake) {
  RpcServerFixture f({.handshake_timeout = 300ms});
  const int silent = dial(f), greeted = introduce(f, greeting(), welcome);
  EXPECT_TRUE(closes_within(silent, 1min));
  EXPECT_FALSE(closes_within(greeted, 1s));
  close(silent);
  close(greeted);
}

const RpcAccess with_token{.tokens = {.admin = "secret"}};

// The handshake and auth requests of a client, and the responses as Serf words them.
std::string showing(std::string_view token) {
  std::string bytes = greeting();
  append(bytes, RequestHeader{.command = "auth", .sequence = 2});
  append(bytes, AuthRequest{.key = std::string(token)});
  return bytes;
}
std::string answers_to_token(std::string_view error) {
  std::string bytes;
  append(bytes, ResponseHeader{.error = "", .sequence = 1});
  append(bytes, ResponseHeader{.error = std::string(error), .sequence = 2});
  return bytes;
}
const std::string token_refused = answers_to_token("Invalid authentication token");
const std::string accept_connection = answers_to_token("");

TEST(RpcServer, DisconnectsUnauthenticatedClientIfTokenIsRequired) {
  RpcServerFixture f({.access = with_token, .handshake_timeout = 300ms});
  const int greeted = dial(f);
  send_text(greeted, greeting());
  const int shown = introduce(f, showing("secret"), accept_connection);
  EXPECT_TRUE(closes_within(greeted, 1min));
  EXPECT_FALSE(closes_within(shown, 1s));
  close(greeted);
  close(shown);
}

// Connects from `source` and sends the token. Returns the socket.
int show(const RpcServerFixture& f, std::string_view token,
         std::uint32_t source = INADDR_LOOPBACK) {
  const int socket = dial(f, source);
  send_text(socket, showing(token));
  return socket;
}

TEST(RpcServer, WrongTokensAreThrottled) {
  RpcServerFixture f(without_timeouts(with_token));
  f.count_wrong_tokens();
  const Instant begun = EventLoop::now();
  // If the test was descheduled until a failure expired, the delay may be shorter.
  const auto waited = [&](Instant since, Duration minimum) {
    const Instant now = EventLoop::now();
    return now - since >= minimum || now - begun >= AuthThrottle::forgotten_after;
  };
  std::size_t guesses = 0;
  for (const Duration wait : {0ms, 100ms, 200ms, 400ms}) {
    const Instant start = EventLoop::now();
    const int socket = show(f, "guess");
    f.settle();
    auto compared = f.look_after(wait, [&] { return f.wrong_tokens; });
    EXPECT_EQ(read_some(socket, token_refused.size()), token_refused);
    EXPECT_TRUE(waited(start, wait));
    EXPECT_EQ(compared.get(), ++guesses) << "the delay is no longer than expected";
    close(socket);
  }
  // The loop is not delayed, and another loopback address does not help: a later client is greeted
  // before the guess is rejected. Retries in case the test was descheduled.
  bool at_once = false;
  for (int tries = 0; tries < 5 && !at_once; ++tries) {
    const int guess = show(f, "guess", INADDR_LOOPBACK + 1);
    f.settle();
    const int good = introduce(f, greeting(), welcome);
    std::array<char, 256> buffer;
    const ssize_t received = recv(guess, buffer.data(), buffer.size(), MSG_DONTWAIT);
    at_once = received < std::ssize(token_refused);
    close(guess);
    close(good);
  }
  EXPECT_TRUE(at_once);
  // A correct token from the throttled source is accepted, after the same delay.
  const Instant start = EventLoop::now();
  const int late = show(f, "secret");
  EXPECT_EQ(read_some(late, accept_connection.size()), accept_connection);
  EXPECT_TRUE(waited(start, 1600ms));
  close(late);
}

// If a client disconnects early, its token is not compared and its next attempt is delayed further.
// Parallel connections are all delayed.
TEST(RpcServer, ReconnectsAndParallelConnectionsDoNotBypassThrottle) {
  RpcServerFixture f(without_timeouts(with_token));
  f.count_wrong_tokens();
  auto compared = f.look_after(2s, [&] { return f.wrong_tokens; });
  std::vector<int> held;
  for (int i = 0; i < 400; ++i) {
    const int socket = show(f, "guess" + std::to_string(i));
    if (i % 4 == 0 && held.size() < 100) {
      held.push_back(socket);
      continue;
    }
    const linger at_once{.l_onoff = 1, .l_linger = 0};
    setsockopt(socket, SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
    close(socket);
  }
  EXPECT_LE(compared.get(), 7u) << "0, 0.1, 0.2, 0.4, 0.8 and 1.6 s";
  f.settle();
  EXPECT_LE(f.on_loop([&] { return f.server->clients(); }), held.size())
      << "disconnected clients do not count toward the limit";
  for (const int socket : held) close(socket);
}

TEST(RpcServer, ThrottleDelayStaysWithinHandshakeTimeout) {
  RpcServerFixture f({.access = with_token, .handshake_timeout = 600ms});
  std::vector<int> sockets;
  for (int i = 0; i < 8; ++i) sockets.push_back(show(f, "guess"));
  f.settle();
  const Instant start = EventLoop::now();
  sockets.push_back(introduce(f, showing("secret"), accept_connection));
  EXPECT_GE(EventLoop::now() - start, 300ms);
  for (const int socket : sockets) close(socket);
}

// The timeout covers the whole request, so trickling bytes does not extend it.
TEST(RpcServer, DisconnectsClientThatTricklesARequest) {
  RpcServerFixture f({.handshake_timeout = {}, .request_timeout = 400ms});
  const int slow = dial(f);
  send_text(slow, greeting());
  std::string request;
  append(request, RequestHeader{.command = "event", .sequence = 2});
  // Sending it would take a minute.
  append(request, EventRequest{.name = "x", .payload = std::string(600, 'x'), .coalesce = false});
  bool closed = false;
  for (std::size_t i = 0; i + 1 < request.size() && !closed; ++i) {
    send_text(slow, std::string_view(request).substr(i, 1));
    closed = closes_within(slow, 100ms);
  }
  EXPECT_TRUE(closed);
  close(slow);
}

// Keeps some request incomplete for 1.5 s, but completes each within 100 ms. Returns false if the
// server closed the connection.
bool sends_steadily(const RpcServerFixture& f) {
  const int steady = dial(f);
  std::string request;
  append(request, RequestHeader{.command = "event", .sequence = 2});
  const std::size_t header = request.size();
  append(request, EventRequest{.name = "x", .payload = {}, .coalesce = false});
  send_text(steady, greeting() + request.substr(0, header));
  bool closed = false;
  for (int i = 0; i < 15 && !closed; ++i) {
    closed = closes_within(steady, 100ms);
    send_text(steady, request.substr(header) + request.substr(0, header));
  }
  close(steady);
  return !closed;
}

TEST(RpcServer, RequestTimeoutRestartsForEachRequest) {
  RpcServerFixture f({.handshake_timeout = {}, .request_timeout = 800ms});
  // Retries, because a descheduled client is correctly disconnected.
  bool left_alone = false;
  for (int tries = 0; tries < 5 && !left_alone; ++tries) left_alone = sends_steadily(f);
  EXPECT_TRUE(left_alone);
}

TEST(RpcServer, DisconnectsClientThatDoesNotRead) {
  RpcServerFixture f({.handshake_timeout = {}, .request_timeout = {}, .stall_timeout = 500ms});
  f.on_loop([&] {
    for (std::size_t i = 0; i < 100'000; ++i) {
      f.mirror.apply(joined("member-" + std::to_string(i)));
    }
    return true;
  });
  const int stalled = dial(f);
  EXPECT_TRUE(f.comes_to_clients(1));
  std::string bytes = greeting();
  append(bytes, RequestHeader{.command = "members", .sequence = 2});
  send_text(stalled, bytes);
  EXPECT_TRUE(f.comes_to_clients(0));
  close(stalled);
}

TEST(RpcServer, ZeroDisablesTimeouts) {
  RpcServerFixture f(without_timeouts());
  const int silent = dial(f);
  send_text(silent, greeting().substr(0, 5));
  EXPECT_FALSE(closes_within(silent, 1500ms));
  close(silent);
}

TEST(RpcServer, ListenErrorsIncludeAddress) {
  RpcServerFixture f;
  EventLoop loop;
  EXPECT_EQ(RpcServer::listen(f.address, loop, f.service, {}).error(),
            "listen tcp " + f.address + ": bind: address already in use");
  EXPECT_EQ(RpcServer::listen("127.0.0.1", loop, f.service, {}).error(),
            "listen tcp: address 127.0.0.1: missing port in address");
  EXPECT_EQ(RpcServer::listen("192.0.2.1:1", loop, f.service, {}).error(),
            "listen tcp 192.0.2.1:1: bind: cannot assign requested address");
}

}  // namespace
}  // namespace starling::agent
