#include "agent/base/service_manager.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdlib>
#include <string>

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "tests/support/temporary_directory.h"

namespace starling::agent {
namespace {

using std::chrono::seconds;

constexpr Instant notify_start{std::chrono::hours(1)};

starling::Stats notified_stats(std::uint32_t alive, std::uint32_t failed = 0) {
  starling::Stats stats;
  stats.members_alive = alive;
  stats.members_failed = failed;
  return stats;
}

// Stands in for systemd's notification socket.
class ManagerSocket {
 public:
  explicit ManagerSocket(const std::string& name)
      : socket_(::socket(AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0)) {
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    std::ranges::copy(name, address.sun_path);
    if (name.front() == '@') address.sun_path[0] = '\0';
    const auto bytes = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + name.size());
    EXPECT_EQ(::bind(socket_.descriptor(), reinterpret_cast<const sockaddr*>(&address), bytes), 0);
  }
  // Returns the next datagram, or empty if there is none.
  std::string receive() {
    std::array<char, 512> text{};
    const ssize_t bytes = ::recv(socket_.descriptor(), text.data(), text.size(), 0);
    return bytes <= 0 ? "" : std::string(text.data(), static_cast<std::size_t>(bytes));
  }

 private:
  io::File socket_;
};

TEST(ServiceManager, ReportsReadinessStatusReloadAndStop) {
  const test::TemporaryDirectory directory;
  ManagerSocket systemd(directory.path("notify"));
  ServiceManager manager({.socket = directory.path("notify")});
  manager.alive(notify_start, "joining the cluster", notified_stats(1));
  EXPECT_EQ(systemd.receive(), "STATUS=joining the cluster\n");
  manager.alive(notify_start + seconds(1), "", notified_stats(3));
  EXPECT_EQ(systemd.receive(), "READY=1\nSTATUS=3 members alive\n");
  manager.alive(notify_start + seconds(2), "", notified_stats(3));
  EXPECT_EQ(systemd.receive(), "") << "an unchanged status is not sent again";
  manager.alive(notify_start + seconds(3), "", notified_stats(2, 1));
  EXPECT_EQ(systemd.receive(), "STATUS=2 members alive, 1 failed\n");
  manager.reloading(notify_start + seconds(4));
  EXPECT_EQ(systemd.receive(), "RELOADING=1\nMONOTONIC_USEC=3604000000\n");
  manager.reloaded();
  EXPECT_EQ(systemd.receive(), "READY=1\n");
  manager.stopping();
  EXPECT_EQ(systemd.receive(), "STOPPING=1\n");
}

TEST(ServiceManager, DoesNotReportReloadBeforeReady) {
  const test::TemporaryDirectory directory;
  ManagerSocket systemd(directory.path("notify"));
  ServiceManager manager({.socket = directory.path("notify")});
  manager.reloading(notify_start);
  manager.reloaded();
  EXPECT_EQ(systemd.receive(), "") << "READY=1 would mark startup as complete";
}

TEST(ServiceManager, PingsWatchdogFourTimesPerPeriod) {
  const test::TemporaryDirectory directory;
  ManagerSocket systemd(directory.path("notify"));
  ServiceManager manager({.socket = directory.path("notify"), .watchdog = seconds(20)});
  std::string pings;
  for (int second = 0; second < 20; ++second) {
    manager.alive(notify_start + seconds(second), "", notified_stats(1));
    if (systemd.receive().find("WATCHDOG=1\n") != std::string::npos) {
      pings += std::to_string(second) + " ";
    }
  }
  EXPECT_EQ(pings, "0 5 10 15 ");
}

TEST(ServiceManager, RepeatsLostNotification) {
  const test::TemporaryDirectory directory;
  ManagerSocket systemd(directory.path("notify"));
  ServiceManager manager({.socket = directory.path("notify")});
  // Fill the socket's queue, which holds a few hundred unread datagrams.
  for (int pings = 0; pings < 10'000; ++pings) manager.stopping();
  manager.alive(notify_start, "", notified_stats(1));
  std::string last;
  for (std::string next = systemd.receive(); !next.empty(); next = systemd.receive()) last = next;
  EXPECT_EQ(last, "STOPPING=1\n") << "READY=1 should not have fit into the queue";
  manager.alive(notify_start + seconds(1), "", notified_stats(1));
  EXPECT_EQ(systemd.receive(), "READY=1\nSTATUS=1 member alive\n");
}

TEST(ServiceManager, SupportsAbstractSocketName) {
  const std::string name = "@starling-test-" + std::to_string(::getpid());
  ManagerSocket systemd(name);
  ServiceManager manager({.socket = name});
  manager.alive(notify_start, "", notified_stats(1));
  EXPECT_EQ(systemd.receive(), "READY=1\nSTATUS=1 member alive\n");
}

TEST(ServiceManager, DoesNothingWithoutSocket) {
  for (const std::string& nowhere :
       {std::string(), std::string("/nowhere"), std::string(200, 'x')}) {
    ServiceManager manager({.socket = nowhere, .watchdog = seconds(1)});
    manager.alive(notify_start, "", notified_stats(1));
    manager.reloading(notify_start);
    manager.reloaded();
    manager.stopping();
  }
}

TEST(ServiceManager, ReadsSettingsFromEnvironment) {
  ::setenv("NOTIFY_SOCKET", "/run/systemd/notify", 1);
  ::setenv("WATCHDOG_USEC", "30000000", 1);
  EXPECT_EQ(ServiceManager::settings_from_environment().socket, "/run/systemd/notify");
  EXPECT_EQ(ServiceManager::settings_from_environment().watchdog, seconds(30));
  ::setenv("WATCHDOG_PID", std::to_string(::getpid()).c_str(), 1);
  EXPECT_EQ(ServiceManager::settings_from_environment().watchdog, seconds(30));
  ::setenv("WATCHDOG_PID", "1", 1);
  EXPECT_EQ(ServiceManager::settings_from_environment().watchdog, seconds(0))
      << "set for another process";
  ::unsetenv("WATCHDOG_PID");
  ::setenv("WATCHDOG_USEC", "18446744073709551615", 1);
  EXPECT_EQ(ServiceManager::settings_from_environment().watchdog, std::chrono::hours(24));
  ::unsetenv("WATCHDOG_USEC");
  ::unsetenv("NOTIFY_SOCKET");
  EXPECT_EQ(ServiceManager::settings_from_environment().socket, "");
}

}  // namespace
}  // namespace starling::agent
