#include "agent/base/log/syslog.h"

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <regex>

#include "tests/support/temporary_directory.h"

namespace starling::agent {
namespace {

// Stands in for a syslog daemon's socket.
class Daemon {
 public:
  explicit Daemon(const std::string& path) : socket_(::socket(AF_UNIX, SOCK_DGRAM, 0)) {
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    path.copy(address.sun_path, sizeof address.sun_path - 1);
    EXPECT_EQ(bind(socket_.descriptor(), reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
  }
  std::string take() {
    std::array<char, 4096> buffer;
    const ssize_t count = recv(socket_.descriptor(), buffer.data(), buffer.size(), MSG_DONTWAIT);
    return count < 0 ? "" : std::string(buffer.data(), static_cast<std::size_t>(count));
  }

 private:
  io::File socket_;
};

TEST(Syslog, MapsFacilitiesAndSeverities) {
  EXPECT_EQ(syslog_facility_from("LOCAL0"), 16);
  EXPECT_EQ(syslog_facility_from("daemon"), 3);
  EXPECT_FALSE(syslog_facility_from("LOCAL8"));
  EXPECT_EQ(syslog_severity(LogLevel::trace), 7);
  EXPECT_EQ(syslog_severity(LogLevel::debug), 6);
  EXPECT_EQ(syslog_severity(LogLevel::info), 5);
  EXPECT_EQ(syslog_severity(LogLevel::warn), 4);
  EXPECT_EQ(syslog_severity(LogLevel::err), 3);
}

TEST(Syslog, LinesArriveWithTagAndPriority) {
  const test::TemporaryDirectory directory;
  Daemon daemon(directory.path("log"));
  auto syslog = Syslog::open("LOCAL3", {directory.path("nothing"), directory.path("log")});
  ASSERT_TRUE(syslog) << syslog.error();
  EXPECT_TRUE(syslog->write({LogLevel::warn, "2026/01/02 03:04:05 [WARN] agent: [x] y"}));
  const std::string got = daemon.take();
  EXPECT_TRUE(std::regex_match(
      got,
      std::regex("<156>[A-Z][a-z]{2} [ 0-9][0-9] [0-9:]{8} serf\\[[0-9]+\\]: agent: \\[x\\] y")))
      << got;
}

TEST(Syslog, ReconnectsAfterDaemonRestart) {
  const test::TemporaryDirectory directory;
  auto daemon = std::make_unique<Daemon>(directory.path("log"));
  auto syslog = Syslog::open("USER", {directory.path("log")});
  ASSERT_TRUE(syslog);
  daemon.reset();
  std::filesystem::remove(directory.path("log"));
  EXPECT_FALSE(syslog->write({LogLevel::info, "t [INFO] one"}));
  Daemon again(directory.path("log"));
  EXPECT_TRUE(syslog->write({LogLevel::info, "t [INFO] two"}));
  EXPECT_TRUE(again.take().ends_with(": two"));
}

TEST(Syslog, OpenFailsWithoutDaemonOrValidFacility) {
  EXPECT_EQ(Syslog::open("LOCAL0", {"/nonexistent"}).error(), "Unix syslog delivery error");
  EXPECT_EQ(Syslog::open("X", {}).error(), "invalid syslog facility: X");
}

}  // namespace
}  // namespace starling::agent
