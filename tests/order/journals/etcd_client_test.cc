// Tests that need no etcd. tests/order/journals/etcd_store_test.cc uses real servers.
#include "order/journals/etcd_client.h"

#include <gtest/gtest.h>

#include <chrono>
#include <string>
#include <thread>

#include <arpa/inet.h>
#include <sys/socket.h>

#include "io/clock.h"
#include "io/file.h"

namespace starling::order {
namespace {

using namespace std::chrono_literals;

// A loopback port that either listens without responding or refuses connections.
struct SilentTransport {
  explicit SilentTransport(bool listens)
      : socket(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
    sockaddr_in address{.sin_family = AF_INET, .sin_addr = {.s_addr = htonl(INADDR_LOOPBACK)}};
    socklen_t size = sizeof address;
    auto* const any = reinterpret_cast<sockaddr*>(&address);
    EXPECT_EQ(bind(socket.descriptor(), any, size), 0);
    EXPECT_EQ(listens ? listen(socket.descriptor(), 8) : 0, 0);
    EXPECT_EQ(getsockname(socket.descriptor(), any, &size), 0);
    url = "http://127.0.0.1:" + std::to_string(ntohs(address.sin_port));
  }
  io::File socket;
  std::string url;
};

TEST(EtcdTexts, AreBase64) {
  EXPECT_EQ(to_base64(std::string_view("")), "");
  EXPECT_EQ(to_base64(std::string_view("a")), "YQ==");
  EXPECT_EQ(to_base64(std::string_view("ab")), "YWI=");
  EXPECT_EQ(to_base64(std::string_view("abc")), "YWJj");
  for (std::size_t size = 0; size < 50; ++size) {
    const std::string text(size, '\xfe');
    EXPECT_EQ(as_text(from_base64(to_base64(text))), text);
  }
  EXPECT_TRUE(from_base64("YQ=").empty());
  EXPECT_TRUE(from_base64("!!!!").empty());
}

TEST(EtcdTexts, AreReadFromJson) {
  const auto json = nlohmann::json::parse(R"({"a": "12", "b": 7, "c": [1], "d": "x1"})");
  EXPECT_EQ(number_at(json, "a"), 12u);
  EXPECT_EQ(number_at(json, "b"), 7u);
  EXPECT_EQ(number_at(json, "c"), 0u);
  EXPECT_EQ(number_at(json, "d"), 0u);
  EXPECT_EQ(text_at(json, "a"), "12");
  EXPECT_EQ(text_at(json, "b"), "");
  EXPECT_TRUE(member_at(json, "e").is_null());
  EXPECT_TRUE(member_at(member_at(json, "b"), "e").is_null());
}

TEST(EtcdClients, ErrorNamesUnreachableServer) {
  const SilentTransport closed(false);
  EtcdClient client({closed.url});
  const auto answer = client.call("/v3/kv/txn", {});
  ASSERT_FALSE(answer);
  EXPECT_EQ(answer.error().code, 0);
  EXPECT_TRUE(answer.error().text.starts_with(closed.url)) << answer.error().text;
}

TEST(EtcdClients, CallEndsOnTimeoutOrInterrupt) {
  const SilentTransport silent(true);
  EtcdClient client({silent.url});
  Instant start = io::MonotonicClock::now();
  EXPECT_FALSE(client.call("/v3/kv/txn", {}, 100ms));
  EXPECT_LT(io::MonotonicClock::now() - start, 30s);

  start = io::MonotonicClock::now();
  std::thread other([&] {
    std::this_thread::sleep_for(50ms);
    client.interrupt();
  });
  EXPECT_FALSE(client.call("/v3/kv/txn", {}, 1min));
  EXPECT_LT(io::MonotonicClock::now() - start, 30s);
  other.join();
  EXPECT_TRUE(client.interrupted());
}

}  // namespace
}  // namespace starling::order
