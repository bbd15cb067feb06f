#include "io/open.h"

#include <gtest/gtest.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <cstddef>
#include <string_view>
#include <thread>

#include "tests/io/conformance/harness.h"

namespace starling::io {

namespace {

// Makes a system call fail with EPERM in this process, as container runtimes do.
bool forbid_call(unsigned number) {
  std::array<sock_filter, 4> program{{
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, nr)),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, number, 0, 1),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EPERM),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
  }};
  const sock_fprog filter{static_cast<unsigned short>(program.size()), program.data()};
  return ::prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 &&
         ::prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) == 0;
}

TransportOptions loopback(TransportChoice choice) {
  return {.bind = {IpAddress::v4(127, 0, 0, 1), 0}, .choice = choice};
}

TEST(Open, SocketsChoiceOpensSockets) {
  const auto opened = open_transport(loopback(TransportChoice::sockets));
  ASSERT_TRUE(opened) << opened.error();
  EXPECT_EQ(opened->transport->name(), "sockets");
  EXPECT_EQ(opened->reason, "sockets: selected explicitly");
  EXPECT_NE(opened->transport->bound().port, 0);
}

TEST(Open, AutomaticChoiceOpensAndReportsTransport) {
  const auto opened = open_transport(loopback(TransportChoice::automatic));
  ASSERT_TRUE(opened) << opened.error();
  EXPECT_TRUE(opened->reason.starts_with(std::string(opened->transport->name()) + ": "))
      << opened->reason;
}

TEST(Open, FallsBackToSocketsWhenUringIsForbidden) {
  enum Verdict { fine = 0, no_filter = 10, wrong = 11 };
  const pid_t child = ::fork();
  ASSERT_GE(child, 0);
  if (child == 0) {
    if (!forbid_call(__NR_io_uring_setup)) ::_exit(no_filter);
    constexpr std::string_view why =
        "io_uring_setup: operation not permitted (disabled by the system or the container)";
    const auto automatic = open_transport(loopback(TransportChoice::automatic));
    const auto uring = open_transport(loopback(TransportChoice::uring));
    const bool right = automatic && automatic->transport->name() == "sockets" &&
                       automatic->reason == "sockets: " + std::string(why) && !uring &&
                       uring.error() == why;
    ::_exit(right ? fine : wrong);
  }
  int status = 0;
  ASSERT_EQ(::waitpid(child, &status, 0), child);
  ASSERT_TRUE(WIFEXITED(status));
  if (WEXITSTATUS(status) == no_filter) GTEST_SKIP() << "this system has no seccomp filters";
  EXPECT_EQ(WEXITSTATUS(status), fine);
}

TEST(Open, AddressInUseFailsForEveryChoice) {
  const auto first = open_transport(loopback(TransportChoice::sockets));
  ASSERT_TRUE(first);
  for (const TransportChoice choice : {TransportChoice::sockets, TransportChoice::automatic}) {
    TransportOptions same = loopback(choice);
    same.bind = first->transport->bound();
    same.bind_timeout = Duration::zero();
    const auto second = open_transport(same);
    ASSERT_FALSE(second);
    EXPECT_EQ(second.error(), "bind tcp " + to_text(same.bind) + ": address already in use");
  }
}

TEST(Open, RebindsAddressOfKilledProcess) {
  int ends[2];
  ASSERT_EQ(::pipe(ends), 0);
  const pid_t child = ::fork();
  ASSERT_GE(child, 0);
  if (child == 0) {
    const auto opened = open_transport(loopback(TransportChoice::automatic));
    if (!opened) ::_exit(1);
    opened->transport->wait(std::chrono::milliseconds(1));
    const std::uint16_t port = opened->transport->bound().port;
    if (::write(ends[1], &port, sizeof port) != sizeof port) ::_exit(1);
    for (int i = 0; i < 60; ++i) opened->transport->wait(std::chrono::seconds(1));
    ::_exit(0);
  }
  ::close(ends[1]);
  TransportOptions same = loopback(TransportChoice::automatic);
  const bool got_port = ::read(ends[0], &same.bind.port, sizeof same.bind.port) > 0;
  ::close(ends[0]);
  ::kill(child, SIGKILL);
  ASSERT_EQ(::waitpid(child, nullptr, 0), child);
  ASSERT_TRUE(got_port);
  same.bind_timeout = std::chrono::minutes(1);  // a busy kernel may be slow to release the sockets
  const auto next = open_transport(same);
  EXPECT_TRUE(next) << next.error();
}

#ifdef __NR_epoll_pwait2
TEST(Open, SocketsSleepWhenEpollPwait2IsForbidden) {
  // The filter ends with its thread.
  std::thread([] {
    if (!forbid_call(__NR_epoll_pwait2)) GTEST_SKIP() << "seccomp filters are unavailable";
    const auto opened = open_transport(loopback(TransportChoice::sockets));
    const Instant began = MonotonicClock::now();
    opened->transport->wait(std::chrono::milliseconds(20));
    EXPECT_GE(MonotonicClock::now() - began, std::chrono::milliseconds(20));
  }).join();
}
#endif

TEST(Open, KernelTransportsReportSocketOverflowEvenAfterLeave) {
  for (const TransportChoice choice : {TransportChoice::sockets, TransportChoice::automatic}) {
    TransportOptions options = loopback(choice);
    options.socket_buffer_bytes = 4'096;
    const auto sender = open_transport(options), receiver = open_transport(options);
    Transport& full = *receiver->transport;
    EXPECT_EQ(full.stats().socket_drops, 0U);
    EXPECT_TRUE(until([&] { return full.stats().socket_drops >= 10; },
                      [&] { send_text(*sender->transport, full.bound(), "x"); }));
    full.wait(Duration::zero());
    full.leave();
    EXPECT_GE(full.stats().socket_drops, 10U);
  }
}

}  // namespace

}  // namespace starling::io
