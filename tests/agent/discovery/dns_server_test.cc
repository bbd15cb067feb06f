#include "agent/discovery/dns_server.h"

#include <netinet/in.h>
#include <sys/socket.h>

#include <gtest/gtest.h>

#include "io/address.h"
#include "tests/agent/discovery/ask.h"
#include "tests/agent/discovery/some_members.h"

namespace starling::agent {
namespace {

using namespace std::chrono_literals;
constexpr Duration dns_answer_timeout = 60s;

// A real server on an ephemeral port, with clients on the same loop.
class DnsServerTest : public ::testing::Test {
 protected:
  void start(const DnsServer::Options& options = {}) {
    for (std::uint8_t i = 0; i < 100; ++i) {
      members.put("m" + std::to_string(i), {{"role", "web"}}, MemberStatus::alive,
                  IpAddress::v4(10, 0, 0, i));
    }
    auto listening = DnsServer::listen("127.0.0.1:0", loop, log, answers, options);
    ASSERT_TRUE(listening) << listening.error();
    server = std::move(*listening);
  }
  io::File dial(int type) {
    io::File socket(::socket(AF_INET, type | SOCK_CLOEXEC, 0));
    io::SocketAddress there;
    io::to_socket_address(server->bound(), AF_INET, io::Zone::none, there);
    EXPECT_EQ(connect(socket.descriptor(), there.get(), there.bytes), 0);
    return socket;
  }
  // Runs the server until data arrives or the timeout expires. Empty if the server closed.
  std::vector<std::byte> receive(const io::File& socket, std::size_t bytes_max = 65'535) {
    std::vector<std::byte> buffer(bytes_max);
    const Instant until = EventLoop::now() + dns_answer_timeout;
    while (EventLoop::now() < until) {
      const ssize_t count = recv(socket.descriptor(), buffer.data(), buffer.size(), MSG_DONTWAIT);
      if (count >= 0 || errno != EAGAIN) {
        buffer.resize(static_cast<std::size_t>(std::max<ssize_t>(count, 0)));
        return buffer;
      }
      loop.run_once(1ms);
    }
    ADD_FAILURE() << "timed out waiting for data";
    return {};
  }
  Answered receive_message(const io::File& socket) {
    const auto length = receive(socket, 2);
    if (length.size() != 2) return Answered(Bytes());
    std::size_t left =
        std::to_integer<std::size_t>(length[0]) << 8 | std::to_integer<std::size_t>(length[1]);
    std::vector<std::byte> message;
    while (left > 0) {
      const auto piece = receive(socket, left);
      if (piece.empty()) break;
      message.insert(message.end(), piece.begin(), piece.end());
      left -= piece.size();
    }
    return Answered(message);
  }
  static void send_all(const io::File& socket, Bytes bytes) {
    EXPECT_EQ(send(socket.descriptor(), bytes.data(), bytes.size(), MSG_NOSIGNAL),
              static_cast<ssize_t>(bytes.size()));
  }
  static std::vector<std::byte> with_length(const std::vector<std::byte>& message) {
    std::vector<std::byte> out{std::byte(message.size() >> 8), std::byte(message.size() & 0xff)};
    out.insert(out.end(), message.begin(), message.end());
    return out;
  }

  EventLoop loop;
  Log log{LogLevel::err, [](std::string_view) {}};
  SomeMembers members;
  ServiceIndex index{members.mirror, {}};
  DnsAnswers answers{members.mirror, index, {.own_name = "me", .seed = 1}};
  std::unique_ptr<DnsServer> server;
  const std::vector<std::byte> question = question_of({.name = "web.service.starling"});
};

TEST_F(DnsServerTest, AnswersByUdpAndTcp) {
  start();
  const io::File packets = dial(SOCK_DGRAM);
  send_all(packets, question);
  const Answered near(receive(packets));
  EXPECT_TRUE(near.truncated());
  EXPECT_LE(near.bytes, 512U);
  send_all(packets, question_of({.name = "web.service.starling", .edns_bytes = 8192}));
  EXPECT_EQ(Answered(receive(packets)).addresses().size(), 100U);

  // Two pipelined questions, then one sent byte by byte.
  const io::File stream = dial(SOCK_STREAM);
  const std::vector<std::byte> message = with_length(question);
  std::vector<std::byte> twice = message;
  twice.insert(twice.end(), message.begin(), message.end());
  send_all(stream, twice);
  EXPECT_EQ(receive_message(stream).addresses().size(), 100U);
  EXPECT_EQ(receive_message(stream).addresses().size(), 100U);
  for (const std::byte each : message) {
    send_all(stream, Bytes(&each, 1));
    loop.run_once(1ms);
  }
  EXPECT_EQ(receive_message(stream).addresses().size(), 100U);
}

// Source addresses can be spoofed, and answers are larger than questions.
TEST_F(DnsServerTest, LimitsAnswerSizeAndRateForRemoteClients) {
  start({.answers_per_second = 5, .trust_loopback = false});
  const io::File packets = dial(SOCK_DGRAM);
  const auto large = question_of({.name = "web.service.starling", .edns_bytes = 8192});
  std::size_t answered = 0, referred = 0;
  for (int i = 0; i < 1000 && referred < 20; ++i) {
    send_all(packets, large);
    const Answered answer(receive(packets));
    EXPECT_TRUE(answer.truncated());
    EXPECT_LE(answer.bytes, 1232U);
    ++(answer.records.empty() ? referred : answered);
    if (answer.records.empty()) {
      EXPECT_LE(answer.bytes, large.size());
    }
  }
  EXPECT_GE(answered, 5U);
  EXPECT_EQ(referred, 20U);
}

TEST_F(DnsServerTest, GarbageClosesTcpConnection) {
  start();
  const io::File stream = dial(SOCK_STREAM);
  send_all(stream, as_bytes("GET / HTTP/1.1\r\n\r\n"));
  EXPECT_TRUE(receive(stream).empty());
  EXPECT_EQ(server->streams(), 0U);
}

TEST_F(DnsServerTest, EvictsLongestIdleConnectionAtLimit) {
  start({.streams_max = 3});
  std::vector<io::File> streams;
  for (int i = 0; i < 4; ++i) {
    streams.push_back(dial(SOCK_STREAM));
    send_all(streams.back(), with_length(question));
    EXPECT_EQ(receive_message(streams.back()).addresses().size(), 100U);
  }
  EXPECT_EQ(server->streams(), 3U);
  EXPECT_TRUE(receive(streams[0]).empty());
  send_all(streams[1], with_length(question));
  EXPECT_EQ(receive_message(streams[1]).addresses().size(), 100U);
}

TEST_F(DnsServerTest, ClosesConnectionWithIncompleteQuestion) {
  start({.quiet_time_max = 100ms});
  const io::File stream = dial(SOCK_STREAM);
  send_all(stream, Bytes(with_length(question)).first(5));
  EXPECT_TRUE(receive(stream).empty());
}

TEST_F(DnsServerTest, ReportsListenErrors) {
  start();
  const auto again = DnsServer::listen("127.0.0.1:" + std::to_string(server->bound().port), loop,
                                       log, answers, {});
  ASSERT_FALSE(again);
  EXPECT_NE(again.error().find("address already in use"), std::string::npos) << again.error();
  EXPECT_FALSE(DnsServer::listen("/run/dns", loop, log, answers, {}));
}

TEST_F(DnsServerTest, AddressesOfOneNetworkShareTheRateLimit) {
  start({.answers_per_second = 5, .trust_loopback = false});
  io::SocketAddress from, to;
  io::to_socket_address(server->bound(), AF_INET, io::Zone::none, to);
  int referred = 0;
  for (std::uint8_t host = 1; host <= 100; ++host) {
    const io::File packets(::socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK, 0));
    io::to_socket_address({IpAddress::v4(127, 0, 9, host), 0}, AF_INET, io::Zone::none, from);
    ASSERT_EQ(::bind(packets.descriptor(), from.get(), from.bytes), 0);
    ASSERT_EQ(::connect(packets.descriptor(), to.get(), to.bytes), 0);
    send_all(packets, question);
    referred += Answered(receive(packets)).records.empty() ? 1 : 0;
  }
  EXPECT_GT(referred, 0);
}

}  // namespace
}  // namespace starling::agent
