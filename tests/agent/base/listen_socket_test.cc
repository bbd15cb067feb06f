#include "agent/base/listen_socket.h"

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "agent/api/access/auth_throttle.h"
#include "agent/base/event_loop.h"
#include "tests/support/temporary_directory.h"

namespace starling::agent {
namespace {

mode_t mode_of(const std::string& path) {
  struct stat found {};
  return lstat(path.c_str(), &found) == 0 ? found.st_mode : 0;
}

// Creates a stale socket file, as a crashed agent would.
void create_stale_socket(const std::string& path) {
  const io::File left(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  path.copy(address.sun_path, sizeof address.sun_path - 1);
  ASSERT_EQ(bind(left.descriptor(), reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
}

TEST(ListenSocket, DistinguishesPathsFromTcpAddresses) {
  EXPECT_EQ(unix_path_of("/run/x.sock"), "/run/x.sock");
  EXPECT_EQ(unix_path_of("unix:x.sock"), "x.sock");
  EXPECT_EQ(unix_path_of("127.0.0.1:7373"), "");
  EXPECT_EQ(unix_path_of("unix"), "");
}

TEST(ListenSocket, ParsesOctalModes) {
  EXPECT_EQ(socket_mode_from("0660"), mode_t{0660});
  EXPECT_EQ(socket_mode_from("600"), mode_t{0600});
  for (const char* const wrong : {"", "0x1ff", "0888", "1777", "rw", "-1", "0660 "}) {
    EXPECT_FALSE(socket_mode_from(wrong)) << wrong;
  }
}

TEST(ListenSocket, AcceptsAndRemovesSocketFileOnClose) {
  const test::TemporaryDirectory directory;
  const std::string path = directory.path("rpc");
  {
    auto listen_socket = ListenSocket::open(path, 0662);
    ASSERT_TRUE(listen_socket) << listen_socket.error();
    EXPECT_EQ(mode_of(path), S_IFSOCK | 0662);
    EXPECT_EQ(listen_socket->accept_connection().error(), EAGAIN);
    const auto client = dial_unix(path);
    ASSERT_TRUE(client) << client.error();
    const auto connection = listen_socket->accept_connection();
    ASSERT_TRUE(connection);
    EXPECT_EQ(connection->name,
              "process " + std::to_string(getpid()) + " of user " + std::to_string(getuid()));
    EXPECT_EQ(connection->from, address_of_user(getuid()));
  }
  EXPECT_EQ(mode_of(path), 0U);
  EXPECT_EQ(dial_unix(path).error(), "dial unix " + path + ": connect: no such file or directory");
}

TEST(ListenSocket, ThrottlesEachUserSeparately) {
  AuthThrottle throttle;
  const Instant now = EventLoop::now();
  for (int i = 0; i < 3; ++i) throttle.record_attempt(address_of_user(1000), now);
  EXPECT_GT(throttle.record_attempt(address_of_user(1000), now), Duration::zero());
  EXPECT_EQ(throttle.record_attempt(address_of_user(0), now), Duration::zero());
}

TEST(ListenSocket, ReplacesStaleSocketFile) {
  const test::TemporaryDirectory directory;
  const std::string path = directory.path("rpc");
  create_stale_socket(path);
  const auto listen_socket = ListenSocket::open("unix:" + path);
  ASSERT_TRUE(listen_socket) << listen_socket.error();
  EXPECT_EQ(mode_of(path), S_IFSOCK | 0600);
  EXPECT_TRUE(dial_unix(path));
}

TEST(ListenSocket, DoesNotRemoveForeignFiles) {
  const test::TemporaryDirectory directory;
  const std::string path = directory.path("rpc");
  auto first = ListenSocket::open(path);
  ASSERT_TRUE(first);
  const std::string in_use = "listen unix " + path + ": bind: address already in use";
  EXPECT_EQ(ListenSocket::open(path).error(), in_use);
  EXPECT_TRUE(dial_unix(path));
  // close() must not remove a socket file that another process has put in its place.
  unlink(path.c_str());
  create_stale_socket(path);
  first->close();
  EXPECT_EQ(mode_of(path) & S_IFMT, mode_t{S_IFSOCK});
  // open() must not remove a regular file.
  const std::string file = directory.write("file", "precious");
  EXPECT_EQ(ListenSocket::open(file).error(),
            "listen unix " + file + ": bind: address already in use");
  EXPECT_EQ(directory.read("file"), "precious");
}

TEST(ListenSocket, ErrorsNameTheAddress) {
  EXPECT_EQ(ListenSocket::open("/nowhere/rpc").error(),
            "listen unix /nowhere/rpc: bind: no such file or directory");
  const std::string long_path = "/" + std::string(200, 'x');
  EXPECT_EQ(ListenSocket::open(long_path).error(),
            "listen unix " + long_path + ": the path is longer than 107 bytes");
  EXPECT_EQ(ListenSocket::open("127.0.0.1:x").error().substr(0, 12), "listen tcp: ");
}

}  // namespace
}  // namespace starling::agent
