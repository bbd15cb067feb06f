#include "agent/discovery/check_probe.h"

#include <array>
#include <map>
#include <optional>
#include <string_view>
#include <thread>

#include <dlfcn.h>
#include <netdb.h>

#include <gtest/gtest.h>
#include <sys/wait.h>

#include <fstream>

#include "agent/base/listen_socket.h"

// Overrides the C library's function, also for libcurl: one name simulates a dead name server.
extern "C" int getaddrinfo(const char* name, const char* service, const addrinfo* hints,
                           addrinfo** found) {
  static const auto real =
      reinterpret_cast<decltype(&getaddrinfo)>(dlsym(RTLD_NEXT, "getaddrinfo"));
  if (name != nullptr && std::string_view(name) == "slow.example") {
    std::this_thread::sleep_for(std::chrono::seconds(5));
    return EAI_AGAIN;
  }
  return real(name, service, hints, found);
}

namespace starling::agent {
namespace {

using namespace std::chrono_literals;
using ProbeKind = CheckSpec::Kind;
constexpr Duration check_probe_timeout = 60s;

class CheckProbeTest : public ::testing::Test {
 protected:
  CheckProbe::Answer ask(ProbeKind kind, const std::string& what,
                         Duration timeout = check_probe_timeout) {
    CheckProbe probe(loop, {.kind = kind, .what = what, .timeout = timeout}, {"WORD=here"});
    std::optional<CheckProbe::Answer> answered;
    probe.ask([&](const CheckProbe::Answer& answer) { answered = answer; });
    EXPECT_FALSE(answered);
    const Instant until = EventLoop::now() + check_probe_timeout;
    while (!answered && EventLoop::now() < until) loop.run_once(10ms);
    return answered.value_or(CheckProbe::Answer{.text = "no result"});
  }
  // Sends `answer` in response to every request; an empty string sends nothing.
  std::string serve(std::string answer) {
    auto opened = ListenSocket::open("127.0.0.1:0");
    EXPECT_TRUE(opened);
    listen_socket.emplace(std::move(*opened));
    loop.watch(listen_socket->descriptor(), POLLIN, [this, answer = std::move(answer)](short) {
      auto connection = listen_socket->accept_connection();
      if (!connection) return;
      const int descriptor = connection->socket.descriptor();
      connections.push_back(std::move(connection->socket));
      loop.watch(descriptor, POLLIN, [this, descriptor, answer](short) {
        std::array<char, 4096> request;
        if (read(descriptor, request.data(), request.size()) <= 0) return loop.forget(descriptor);
        EXPECT_EQ(write(descriptor, answer.data(), answer.size()),
                  static_cast<ssize_t>(answer.size()));
      });
    });
    return "127.0.0.1:" + std::to_string(listen_socket->bound().port);
  }

  EventLoop loop;
  std::optional<ListenSocket> listen_socket;
  std::vector<io::File> connections;
};

TEST_F(CheckProbeTest, DestructorKillsRunningCommand) {
  const std::string file = ::testing::TempDir() + "probe-pid-" + std::to_string(getpid());
  pid_t pid = 0;
  {
    CheckProbe probe(loop,
                     {.kind = ProbeKind::script,
                      .what = "echo $$ >" + file + "; exec sleep 100",
                      .timeout = check_probe_timeout},
                     {"PATH=/usr/bin:/bin"});
    probe.ask([](const CheckProbe::Answer&) {});
    const Instant until = EventLoop::now() + check_probe_timeout;
    while (!(std::ifstream(file) >> pid) && EventLoop::now() < until) loop.run_once(10ms);
  }
  std::remove(file.c_str());
  ASSERT_GT(pid, 0);
  // On a slow machine the probe has not reaped the child.
  int status = 0;
  EXPECT_TRUE(::waitpid(pid, &status, 0) == -1 || WIFSIGNALED(status));
}

TEST_F(CheckProbeTest, CommandPassesOnlyWithExitStatus0) {
  EXPECT_EQ(ask(ProbeKind::script, "test \"$WORD\" = here").status, CheckStatus::passing);
  const auto failed = ask(ProbeKind::script, "exit 3");
  EXPECT_EQ(failed.status, CheckStatus::critical);
  EXPECT_EQ(failed.text, "exit status 3");
  EXPECT_EQ(ask(ProbeKind::script, "sleep 600", 100ms).status, CheckStatus::critical);
}

TEST_F(CheckProbeTest, TcpCheckPassesIfPortAccepts) {
  const std::string address = serve("");
  EXPECT_EQ(ask(ProbeKind::tcp, address).status, CheckStatus::passing);
  loop.forget(listen_socket->descriptor());
  listen_socket->close();
  EXPECT_EQ(ask(ProbeKind::tcp, address).status, CheckStatus::critical);
}

TEST_F(CheckProbeTest, HttpCheckPassesOnlyWith2xx) {
  const std::map<std::string, bool> answers{
      {"200 OK", true}, {"204 No Content", true}, {"302 Found", false}, {"503 Busy", false}};
  for (const auto& [status, healthy] : answers) {
    const std::string address = serve("HTTP/1.1 " + status + "\r\nContent-Length: 0\r\n\r\n");
    const auto answer = ask(ProbeKind::http, "http://" + address + "/health");
    EXPECT_EQ(answer.status == CheckStatus::passing, healthy);
    EXPECT_EQ(answer.text, "HTTP " + status.substr(0, 3));
  }
}

TEST_F(CheckProbeTest, HttpCheckFailsOnTimeout) {
  EXPECT_EQ(ask(ProbeKind::http, "http://" + serve(""), 100ms).status, CheckStatus::critical);
}

TEST_F(CheckProbeTest, DeadNameServerDoesNotBlock) {
  const Instant start = EventLoop::now();
  EXPECT_EQ(ask(ProbeKind::http, "http://slow.example/", 100ms).status, CheckStatus::critical);
  EXPECT_LT(EventLoop::now() - start, 4s);
}

}  // namespace
}  // namespace starling::agent
