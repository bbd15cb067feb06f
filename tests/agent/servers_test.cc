#include "agent/servers.h"

#include <cstdlib>
#include <fstream>
#include <thread>

#include "agent/api/operations.h"
#include "io/storage/text_file.h"
#include "tests/agent/api/http/web_client.h"
#include "tests/agent/service_fixture.h"

namespace starling::agent {
namespace {

struct ServersFixture : BackendFixture {
  ServersFixture() : BackendFixture("a") {}
  Health health{node, EventLoop::now()};
  std::unique_ptr<Servers> servers;

  std::string open() {
    auto opened = Servers::open({.config = config,
                                 .loop = loop,
                                 .log = log,
                                 .node = node,
                                 .health = health,
                                 .backend = service,
                                 .kv = member_services.map(),
                                 .history = history,
                                 .metrics = metrics,
                                 .facts = {}});
    if (!opened) return opened.error();
    servers = std::move(*opened);
    return "";
  }
  HttpResponse ask(std::string_view path, std::string_view method = "GET") {
    HttpResponse answer;
    const HttpRoutes::Found found = servers->routes().find(method, path);
    if (found.route == nullptr) return http_error(404, "");
    found.route->handler({.name = found.name}, [&](HttpResponse got) { answer = std::move(got); });
    return answer;
  }
};

TEST(Servers, UnconfiguredServersAreNotStarted) {
  ServersFixture f;
  EXPECT_EQ(f.open(), "");
  EXPECT_EQ(f.servers->http(), nullptr);
  f.servers->set_tokens({});
}

TEST(Servers, HealthzAndReadyzReflectHealth) {
  ServersFixture f;
  EXPECT_EQ(f.open(), "");
  EXPECT_EQ(f.ask("/healthz").body, "ok\n");
  EXPECT_EQ(f.ask("/readyz").status, 503U);
  EXPECT_EQ(f.ask("/readyz").body, "starting\n");
  f.node.start();
  EXPECT_EQ(f.ask("/readyz").body, "ready\n");
}

TEST(Servers, WebPageHasStrictContentSecurityPolicy) {
  ServersFixture f;
  EXPECT_EQ(f.open(), "");
  const HttpResponse page = f.ask("/");
  EXPECT_EQ(page.status, 200U);
  EXPECT_TRUE(page.body.starts_with("<!doctype html>"));
  EXPECT_LT(page.body.size(), 100'000U);
  ASSERT_FALSE(page.headers.empty());
  EXPECT_EQ(page.headers[0].first, "Content-Security-Policy");
  EXPECT_TRUE(page.headers[0].second.starts_with("default-src 'none'; connect-src 'self';"));
  EXPECT_EQ(page.headers[0].second.find("unsafe"), std::string::npos);
}

TEST(Servers, TokenFileIsValidatedOnOpenAndReload) {
  const std::string path = testing::TempDir() + "/starling-http-token";
  ServersFixture f;
  f.config.http_addr = "127.0.0.1:0";
  f.config.http_auth_file = path;
  static_cast<void>(std::remove(path.c_str()));
  EXPECT_EQ(f.open(), "http_auth_file: open " + path + ": no such file or directory");
  std::ofstream(path) << "\n";
  EXPECT_EQ(f.open(), "http_auth_file: " + path + " contains no token");
  std::ofstream(path) << "first\n";
  EXPECT_EQ(f.open(), "");
  ASSERT_NE(f.servers->http(), nullptr);
  static_cast<void>(std::remove(path.c_str()));
}

TEST(Servers, ServesTlsWithValidCertificate) {
  const std::string directory = testing::TempDir();
  ServersFixture f;
  f.config.http_addr = "127.0.0.1:0";
  f.config.http_tls_cert = directory + "/starling-http.crt";
  EXPECT_EQ(f.open(), "http_tls_cert and http_tls_key must be set together");
  f.config.http_tls_key = directory + "/starling-http.key";
  std::ofstream(f.config.http_tls_cert) << "no certificate";
  std::ofstream(f.config.http_tls_key) << "no key";
  EXPECT_EQ(
      f.open(),
      "Error starting HTTP listener: failed to start TLS: check http_tls_cert and http_tls_key");
  const std::string make =
      "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=a -days 2 "
      "-keyout " +
      f.config.http_tls_key + " -out " + f.config.http_tls_cert + " 2>/dev/null";
  if (std::system(make.c_str()) != 0) GTEST_SKIP() << "openssl failed to create a certificate";
  ASSERT_EQ(f.open(), "");
  const std::string address = io::to_text(f.servers->http()->bound());
  const std::string ask =
      "curl --silent --insecure --max-time 20 https://" + address + "/healthz | grep -q '^ok$'";
  int result = -1;
  std::thread client([&] {
    result = std::system(ask.c_str());
    f.loop.post([&] { f.loop.stop(); });
  });
  f.loop.run();
  client.join();
  EXPECT_EQ(result, 0);
  std::remove(f.config.http_tls_cert.c_str());
  std::remove(f.config.http_tls_key.c_str());
}

TEST(Servers, OpenFailsIfAddressIsInUse) {
  ServersFixture first, second;
  first.config.http_addr = "127.0.0.1:0";
  EXPECT_EQ(first.open(), "");
  const std::string address = io::to_text(first.servers->http()->bound());
  second.config.http_addr = address;
  EXPECT_EQ(second.open(), "Error starting HTTP listener: listen tcp " + address +
                               ": bind: address already in use");
}

TEST(Servers, EveryRouteIsClassifiedAndReadersOnlyGet) {
  ServersFixture f;
  ASSERT_EQ(f.open(), "");
  for (const HttpRoute& route : f.servers->routes().all()) {
    SCOPED_TRACE(route.path);
    EXPECT_EQ(route.privilege == Privilege::admin, route.method != "GET");
    EXPECT_EQ(route.privilege == Privilege::none, !route.path.starts_with("/v1/"));
  }
}

TEST(Servers, EveryDeclaredRouteIsServedAndRefusesUnknownParameters) {
  ServersFixture f;
  f.config.http_addr = "127.0.0.1:0";
  ASSERT_EQ(f.open(), "");
  for (const Operation& row : all_operations()) {
    if (!row.http.contains("/v1/")) continue;
    const std::size_t space = row.http.find(' ');
    const auto found =
        f.servers->routes().find(row.http.substr(0, space), row.http.substr(space + 1));
    ASSERT_NE(found.route, nullptr) << row.http;
    std::string body;
    found.route->handler({.arguments = {{"typo", ""}}},
                         [&](HttpResponse response) { body = response.body; });
    EXPECT_TRUE(body.contains("unknown parameter")) << row.http;
  }
}

}  // namespace
}  // namespace starling::agent
