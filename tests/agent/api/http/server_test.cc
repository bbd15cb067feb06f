#include "agent/api/http/server.h"

#include <future>
#include <thread>

#include <sys/socket.h>

#include "tests/agent/api/http/web_client.h"
#include "tests/agent/base/few_descriptors.h"
#include "tests/support/sanitized.h"

namespace starling::agent {
namespace {

using namespace std::chrono_literals;

// Emits the numbers up to `last`, one per chunk, with an empty read before each.
class Counting : public HttpBody {
 public:
  Counting(EventLoop& loop, int last) : loop_(loop), last_(last) {}
  Then read(std::string& out) override {
    if (std::exchange(rested_, !rested_)) {
      out = std::to_string(++at_) + ",";
      return at_ == last_ ? Then::end : Then::more;
    }
    // Every second pause ends immediately.
    if (at_ % 2 == 0) return Then::more;
    loop_.after(1ms, wake_);
    return Then::wait;
  }
  void on_wake(std::function<void()> wake) override { wake_ = std::move(wake); }

 private:
  EventLoop& loop_;
  const int last_;
  int at_ = 0;
  bool rested_ = false;
  std::function<void()> wake_;
};

// Blocks the loop for 400 microseconds on each read.
class Busy : public HttpBody {
 public:
  explicit Busy(int& reads) : reads_(reads) {}
  Then read(std::string& out) override {
    const Instant until = EventLoop::now() + 400us;
    while (EventLoop::now() < until) continue;
    ++reads_;
    out = "x";
    return ++own_ == 20 ? Then::end : Then::more;
  }

 private:
  int& reads_;
  int own_ = 0;
};

class Endless : public HttpBody {
 public:
  explicit Endless(bool& gone) : gone_(gone) {}
  ~Endless() override { gone_ = true; }
  Then read(std::string& out) override {
    out.assign(20'000, 'x');
    return Then::more;
  }

 private:
  bool& gone_;
};

class IdleBody : public HttpBody {
 public:
  Then read(std::string&) override { return Then::wait; }
};

struct HttpServerFixture {
  EventLoop loop;
  Log log{LogLevel::err, [](std::string_view) {}};
  HttpRoutes routes;
  std::vector<HttpDone> kept;  // callbacks of pending /never requests
  bool endless_gone = false;
  int reads = 0;      // reads of Busy bodies in this loop iteration
  int max_reads = 0;  // maximum of `reads` over all iterations
  std::unique_ptr<HttpServer> server;
  Endpoint endpoint;
  std::thread thread;

  explicit HttpServerFixture(const HttpServer::Options& options = {}) {
    const auto add = [this](std::string_view method, std::string_view path, HttpHandler handler,
                            Privilege right = Privilege::read) {
      routes.add({.method = method,
                  .path = path,
                  .description = "",
                  .privilege = right,
                  .handler = std::move(handler)});
    };
    add("GET", "/now", [](const HttpRequest& request, const HttpDone& done) {
      done({.body = "now " + std::string(request.argument("a")), .type = plain_type});
    });
    add("GET", "/later", [this](const HttpRequest&, const HttpDone& done) {
      loop.after(5ms, [done] { done({.status = 202, .body = "later"}); });
    });
    add("GET", "/never", [this](const HttpRequest&, HttpDone done) { kept.push_back(done); });
    add("GET", "/count", [this](const HttpRequest& request, const HttpDone& done) {
      done({.body = "0,",
            .rest = std::make_unique<Counting>(
                loop, static_cast<int>(request.number("to", 9, 100'000)))});
    });
    add("POST", "/ask", [this](const HttpRequest&, const HttpDone& done) {
      done({.body = "0,", .rest = std::make_unique<Counting>(loop, 99)});
    });
    add("GET", "/endless", [this](const HttpRequest&, const HttpDone& done) {
      done({.rest = std::make_unique<Endless>(endless_gone)});
    });
    add("GET", "/mute", [](const HttpRequest&, const HttpDone& done) {
      done({.body = "hello", .rest = std::make_unique<IdleBody>()});
    });
    add("GET", "/private", routes.all().back().handler, Privilege::admin);
    add("GET", "/busy", [this](const HttpRequest&, const HttpDone& done) {
      done({.rest = std::make_unique<Busy>(reads)});
    });
    add(
        "POST", "/echo",
        [](const HttpRequest& request, const HttpDone& done) { done({.body = request.body}); },
        Privilege::admin);
    routes.add({.method = "POST",
                .path = "/raw",
                .description = "",
                .privilege = Privilege::admin,
                .raw_body = true,
                .body_bytes_max = HttpServer::large_bodies_bytes_max,
                .handler = [](const HttpRequest& request, const HttpDone& done) {
                  done({.body = std::to_string(request.body.size())});
                }});
    auto started =
        HttpServer::listen("127.0.0.1:0", loop, log, routes,
                           HttpAccess({.tokens = {.admin = "right"}, .hosts = {}}), options);
    EXPECT_TRUE(started);
    server = std::move(*started);
    endpoint = server->bound();
    thread = std::thread([this] { loop.run(); });
  }
  ~HttpServerFixture() {
    loop.post([this] {
      server.reset();
      loop.stop();
    });
    thread.join();
  }
  void count_reads() {
    max_reads = std::max(max_reads, std::exchange(reads, 0));
    loop.after(Duration::zero(), [this] { count_reads(); });
  }
  template <class Call>
  auto on_loop(Call call) {
    std::promise<decltype(call())> result;
    loop.post([&] { result.set_value(call()); });
    return result.get_future().get();
  }
};

constexpr std::string_view posted =
    "Content-Type: application/json\r\nAuthorization: Bearer right\r\n";

TEST(HttpServer, ServesImmediateAndDeferredResponses) {
  HttpServerFixture f;
  const std::string now = web_fetch(f.endpoint, "/now?a=x%20y&b=1");
  EXPECT_TRUE(now.starts_with("HTTP/1.1 200 OK\r\n")) << now;
  EXPECT_NE(now.find("Content-Type: text/plain; charset=utf-8\r\n"), std::string::npos);
  EXPECT_EQ(web_body(now), "now x y");
  const std::string later = web_fetch(f.endpoint, "/later");
  EXPECT_TRUE(later.starts_with("HTTP/1.1 202")) << later;
  EXPECT_EQ(web_body(later), "later");
}

TEST(HttpServer, ServesSeveralRequestsPerConnection) {
  HttpServerFixture f;
  const io::File socket = web_dial(f.endpoint);
  for (int i = 0; i < 3; ++i) {
    web_send(socket, "GET /later HTTP/1.1\r\nHost: localhost\r\n\r\n");
    EXPECT_TRUE(web_read(socket, "later").starts_with("HTTP/1.1 202"));
  }
  EXPECT_EQ(f.on_loop([&] { return f.server->clients(); }), 1U);
}

TEST(HttpServer, StreamsBodyWithChunkedEncoding) {
  HttpServerFixture f;
  const std::string response = web_fetch(f.endpoint, "/count?to=20");
  EXPECT_NE(response.find("Transfer-Encoding: chunked"), std::string::npos);
  EXPECT_NE(response.find("20,\r\n"), std::string::npos) << response;
  EXPECT_TRUE(response.ends_with("0\r\n\r\n")) << response;
}

TEST(HttpServer, HeadResponseHasNoBody) {
  HttpServerFixture f;
  const std::string response = web_fetch(f.endpoint, "/now", {.method = "HEAD"});
  EXPECT_TRUE(response.starts_with("HTTP/1.1 200")) << response;
  EXPECT_EQ(web_body(response), "");
}

TEST(HttpServer, RejectsUnknownPathAndWrongMethod) {
  HttpServerFixture f;
  EXPECT_TRUE(web_fetch(f.endpoint, "/nothing").starts_with("HTTP/1.1 404"));
  const std::string wrong = web_fetch(f.endpoint, "/echo");
  EXPECT_TRUE(wrong.starts_with("HTTP/1.1 405")) << wrong;
  EXPECT_NE(wrong.find("Allow: POST\r\n"), std::string::npos);
}

TEST(HttpServer, UrlWithANulIsRefused) {
  HttpServerFixture f;
  EXPECT_TRUE(web_fetch(f.endpoint, "/echo%00x").starts_with("HTTP/1.1 400"));
}

TEST(HttpServer, ActionsRequireTokenAndJsonContentType) {
  HttpServerFixture f;
  const auto post = [&](std::string_view headers) {
    return web_fetch(f.endpoint, "/echo", {.method = "POST", .headers = headers, .body = "{}"});
  };
  EXPECT_EQ(web_body(post(posted)), "{}");
  EXPECT_TRUE(post("Authorization: Bearer right\r\n").starts_with("HTTP/1.1 415"));
  EXPECT_TRUE(post("Content-Type: application/json\r\n").starts_with("HTTP/1.1 401"));
  EXPECT_TRUE(post("Content-Type: application/json\r\nAuthorization: Bearer wrong\r\n")
                  .starts_with("HTTP/1.1 401"));
}

TEST(HttpServer, ThrottlesInvalidTokens) {
  HttpServerFixture f;
  const Instant start = EventLoop::now();
  for (int i = 0; i < 4; ++i) {
    web_fetch(f.endpoint, "/echo",
              {.method = "POST",
               .headers = "Content-Type: application/json\r\nAuthorization: Bearer wrong\r\n",
               .body = ""});
  }
  EXPECT_GE(EventLoop::now() - start, 700ms);  // 0.1, 0.2 and 0.4 s
}

TEST(HttpServer, RejectsForeignHostHeader) {
  HttpServerFixture f;
  const std::string response =
      web_fetch(f.endpoint, "/now", {.headers = "Host: evil.example.com\r\n"});
  EXPECT_TRUE(response.starts_with("HTTP/1.1 403")) << response;
}

TEST(HttpServer, RefusesOversizedBody) {
  HttpServerFixture f;
  const std::string largest_body(http_body_bytes_usual, 'x');
  const WebRequest with{.method = "POST", .headers = posted, .body = largest_body};
  EXPECT_EQ(web_body(web_fetch(f.endpoint, "/echo", with)), largest_body);
  const io::File socket = web_dial(f.endpoint);
  web_send(socket, "POST /echo HTTP/1.1\r\nHost: localhost\r\n" + std::string(posted) +
                       "Content-Length: 9000000000\r\n\r\n");
  EXPECT_TRUE(web_read(socket).starts_with("HTTP/1.1 413"));
}

TEST(HttpServer, ClosesConnectionOnOversizedChunkedBody) {
  HttpServerFixture f;
  const io::File socket = web_dial(f.endpoint);
  const std::string request = "POST /echo HTTP/1.1\r\nHost: localhost\r\n" + std::string(posted) +
                              "Transfer-Encoding: chunked\r\n\r\n10001\r\n" +
                              std::string(0x10001, 'x') + "\r\n0\r\n\r\n";
  send(socket.descriptor(), request.data(), request.size(), MSG_NOSIGNAL);
  EXPECT_EQ(web_read(socket, "\r\n"), "");
}

TEST(HttpServer, LargeBodiesNeedTokenAndShareOneMemoryLimit) {
  HttpServerFixture f;
  const std::string token = "Authorization: Bearer right\r\n";
  // Sends only the headers. The connection stays open as long as the result exists.
  const auto announce = [&](const std::string& headers, std::size_t bytes, const char* status) {
    io::File socket = web_dial(f.endpoint);
    web_send(socket, "POST /raw HTTP/1.1\r\nHost: localhost\r\nExpect: 100-continue\r\n" + headers +
                         "Content-Length: " + std::to_string(bytes) + "\r\n\r\n");
    EXPECT_EQ(web_read(socket, "\r\n\r\n").substr(9, 3), status);
    return socket;
  };
  const std::string body(HttpServer::large_bodies_bytes_max / 2 + 1, 'x');
  announce("", body.size(), "401");
  const io::File first = announce(token, body.size(), "100");
  announce(token, body.size(), "503");
  web_send(first, body);
  EXPECT_TRUE(web_read(first, std::to_string(body.size())).starts_with("HTTP/1.1 200"));
  announce(token, body.size(), "100");
  announce("Authorization: Bearer wrong\r\n", 100'000, "401");
}

TEST(HttpServer, ClosesConnectionAtRequestDeadline) {
  HttpServerFixture f({.request_time_max = 300ms});
  const io::File socket = web_dial(f.endpoint);
  web_send(socket, "GET /now HTTP/1.1\r\nX: ");
  const Instant start = EventLoop::now();
  while (EventLoop::now() - start < 30s) {
    if (send(socket.descriptor(), "x", 1, MSG_NOSIGNAL) < 0) break;
    std::this_thread::sleep_for(20ms);
  }
  EXPECT_LT(EventLoop::now() - start, 30s);
  EXPECT_EQ(web_read(socket), "");
}

// The parsed arguments exhaust the connection's memory, leaving none for an error response.
TEST(HttpServer, ClosesConnectionOnTooManyArguments) {
  HttpServerFixture f({.request_time_max = 60s});
  const Instant start = EventLoop::now();
  std::string path = "/now?";
  for (int i = 0; i < 700; ++i) path += "argument=value&";
  EXPECT_EQ(web_fetch(f.endpoint, path), "");
  EXPECT_LT(EventLoop::now() - start, 30s);
}

TEST(HttpServer, SourceAtItsLimitLosesLongestIdleConnectionButNotItsStream) {
  HttpServerFixture f({.clients_max = 8, .clients_of_source_max = 3, .request_time_max = 1h});
  std::vector<io::File> sockets;
  for (const char* const path : {"/mute", "/now?a=hello", "/now?a=hello"}) {
    sockets.push_back(web_dial(f.endpoint));
    web_send(sockets.back(), std::string("GET ") + path + " HTTP/1.1\r\nHost: localhost\r\n\r\n");
    EXPECT_TRUE(web_read(sockets.back(), "hello").contains("200"));
  }
  EXPECT_TRUE(web_fetch(f.endpoint, "/now").contains("200"));
  char byte = 0;
  EXPECT_EQ(recv(sockets[1].descriptor(), &byte, 1, 0), 0);
  EXPECT_EQ(f.on_loop([&] { return f.server->closed().evicted; }), 1U);
}

TEST(HttpServer, AuthenticatedStreamIsNotEvictedButEndsWithItsToken) {
  HttpServerFixture f({.clients_max = 1});
  const io::File socket = web_dial(f.endpoint);
  web_send(socket,
           "GET /private HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer right\r\n\r\n");
  web_read(socket, "hello\r\n");
  char byte = 0;
  EXPECT_EQ(recv(web_dial(f.endpoint).descriptor(), &byte, 1, 0), 0);
  const ClosedConnections closed = f.on_loop([&] {
    f.server->set_tokens({.admin = "other", .reader = "right"});
    return f.server->closed();
  });
  EXPECT_EQ(closed.refused, 1U);
  EXPECT_EQ(closed.revoked, 1U);
  EXPECT_EQ(recv(socket.descriptor(), &byte, 1, 0), 0);
  EXPECT_TRUE(web_fetch(f.endpoint, "/now").contains("200"));
}

TEST(HttpServer, AcceptsAgainAfterDescriptorExhaustion) {
  if (test::sanitized) GTEST_SKIP() << "the sanitizer needs a pipe for its type checks";
  HttpServerFixture f;
  const io::File staying = web_dial(f.endpoint);
  web_send(staying, "GET /never HTTP/1.1\r\nHost: localhost\r\n\r\n");
  while (f.on_loop([&] { return f.kept.empty(); })) std::this_thread::sleep_for(1ms);
  io::File client;
  {
    const FewDescriptors few(1);
    client = web_dial(f.endpoint);
    web_send(client, "GET /now HTTP/1.1\r\nHost: localhost\r\n\r\n");
    std::this_thread::sleep_for(100ms);
  }
  constexpr timeval timeout{.tv_sec = 20, .tv_usec = 0};
  setsockopt(client.descriptor(), SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
  EXPECT_NE(web_read(client, "now ").find("200"), std::string::npos);
}

// A client that reads an endless response, or stops reading it, must not block other clients.
TEST(HttpServer, EndlessResponseDoesNotBlockOtherClients) {
  HttpServerFixture f;
  {
    const io::File reader = web_dial(f.endpoint);
    web_send(reader, "GET /endless HTTP/1.1\r\nHost: localhost\r\n\r\n");
    web_read(reader, "xxx");
    EXPECT_NE(web_fetch(f.endpoint, "/now").find("200"), std::string::npos);
  }
  while (!f.on_loop([&] { return f.endless_gone; })) std::this_thread::sleep_for(1ms);
}

// With many expensive requests, each loop iteration stays short and every request completes.
TEST(HttpServer, LimitsWorkPerLoopIteration) {
  HttpServerFixture f;
  f.on_loop([&] {
    f.count_reads();
    return true;
  });
  std::vector<io::File> clients;
  for (int i = 0; i < 30; ++i) {
    clients.push_back(web_dial(f.endpoint));
    web_send(clients.back(), "GET /busy HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n");
  }
  for (const io::File& client : clients) EXPECT_TRUE(web_read(client).ends_with("0\r\n\r\n"));
  // Three reads fit in the 1 ms budget, plus two queued ones; doubled if the library runs twice.
  EXPECT_LE(f.on_loop([&] { return f.max_reads; }), 12);
}

TEST(HttpServer, ShutsDownWithPendingRequests) {
  HttpServerFixture f;
  const io::File waiting = web_dial(f.endpoint);
  web_send(waiting, "GET /never HTTP/1.1\r\nHost: localhost\r\n\r\n");
  while (f.on_loop([&] { return f.kept.empty(); })) std::this_thread::sleep_for(1ms);
  f.on_loop([&] {
    f.server.reset();
    f.kept.front()({.body = "too late"});
    return true;
  });
  EXPECT_EQ(web_read(waiting), "");
}

TEST(HttpServer, ReportsListenErrors) {
  HttpServerFixture f;
  EventLoop loop;
  const auto second = HttpServer::listen(io::to_text(f.endpoint), loop, f.log, f.routes,
                                         HttpAccess({}), HttpServer::Options{});
  ASSERT_FALSE(second);
  EXPECT_EQ(second.error(),
            "listen tcp " + io::to_text(f.endpoint) + ": bind: address already in use");
  EXPECT_EQ(
      HttpServer::listen("/run/x", loop, f.log, f.routes, HttpAccess({}), HttpServer::Options{})
          .error(),
      "http_addr must be host:port");
}

TEST(HttpServer, HalfClosedPostReceivesFullResponse) {
  HttpServerFixture f;
  const io::File socket = web_dial(f.endpoint);
  web_send(socket,
           "POST /ask HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"
           "Content-Length: 2\r\n\r\n{}");
  ::shutdown(socket.descriptor(), SHUT_WR);
  EXPECT_TRUE(web_read(socket, "99,").contains("99,"));
}

TEST(HttpServer, DisconnectFromIdleStreamFreesSlot) {
  HttpServerFixture f;
  io::File socket = web_dial(f.endpoint);
  web_send(socket, "GET /mute HTTP/1.1\r\nHost: localhost\r\n\r\n");
  web_read(socket, "hello");
  const auto clients = [&] { return f.on_loop([&] { return f.server->clients(); }); };
  EXPECT_EQ(clients(), 1U);
  socket.close();
  const Instant until = EventLoop::now() + 20s;
  while (clients() > 0 && EventLoop::now() < until) std::this_thread::sleep_for(5ms);
  EXPECT_EQ(clients(), 0U);
}

}  // namespace
}  // namespace starling::agent
