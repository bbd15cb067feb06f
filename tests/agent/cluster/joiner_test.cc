#include "agent/cluster/joiner.h"

#include <algorithm>
#include <thread>

#include <netinet/in.h>
#include <sys/socket.h>

#include "io/file.h"

#include "tests/agent/engine_fixture.h"

namespace starling::agent {
namespace {

struct JoinerFixture : EngineFixture {
  Log log{LogLevel::err, [](std::string_view) {}};
  Resolver resolver{loop};
  Joiner joiner{*engine, resolver, log, 1};
  explicit JoinerFixture(std::string name) : EngineFixture(std::move(name)) {}
};

TEST(Joiner, FormatsErrorsLikeGoMultierror) {
  EXPECT_EQ(join_errors({}), "");
  EXPECT_EQ(join_errors({"x"}), "1 error occurred:\n\t* x\n\n");
  EXPECT_EQ(join_errors({"x", "y"}), "2 errors occurred:\n\t* x\n\t* y\n\n");
}

TEST(Joiner, SucceedsIfAnyTargetIsReached) {
  EngineFixture other("b");
  JoinerFixture f("a");
  std::optional<std::size_t> count;
  std::string join_result = "not called";
  // The first target uses the default port 1, which refuses. The other engine has its own thread.
  f.joiner.join({"127.0.0.1", format_endpoint(other.engine->transport().bound())}, false,
                [&](std::size_t reached, const std::string& error) {
                  count = reached;
                  join_result = error;
                });
  EXPECT_FALSE(count);
  EXPECT_TRUE(f.run_until([&] { return count && f.joined.size() == 2; }));
  EXPECT_EQ(count, 1U);
  EXPECT_EQ(join_result, "");
}

AesKey key_of(int octet) {
  return *AesKey::from(std::vector<std::byte>(16, static_cast<std::byte>(octet)));
}

std::string join_error(const Keyring& own, const Keyring& theirs) {
  EngineFixture other("b", {.keyring = theirs});
  EngineFixture f("a", {.keyring = own});
  Log log{LogLevel::err, [](std::string_view) {}};
  Resolver resolver{f.loop};
  Joiner joiner{*f.engine, resolver, log, 1};
  std::optional<std::string> join_result;
  joiner.join({format_endpoint(other.engine->transport().bound())}, false,
              [&](std::size_t, const std::string& error) { join_result = error; });
  EXPECT_TRUE(f.run_until([&] { return join_result.has_value(); }));
  return join_result.value_or("");
}

// Clients match on these memberlist messages.
TEST(Joiner, EncryptionMismatchReturnsMemberlistErrors) {
  Keyring one, other;
  ASSERT_TRUE(one.add(key_of(1)));
  ASSERT_TRUE(other.add(key_of(2)));
  const auto failed = [](std::string_view why) {
    return "1 error occurred:\n\t* Failed to join 127.0.0.1: " + std::string(why) + "\n\n";
  };
  EXPECT_EQ(join_error(one, {}),
            failed("Encryption is configured but remote state is not encrypted"));
  EXPECT_EQ(join_error({}, one),
            failed("Remote state is encrypted and encryption is not configured"));
  EXPECT_EQ(join_error(one, other), failed("No installed keys could decrypt the message"));
}

// A member with a different label closes the stream without a response, as may an unrelated server.
TEST(Joiner, ClosedStreamIsReportedAsEof) {
  JoinerFixture f("a");
  const io::File listener(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  socklen_t bytes = sizeof address;
  ASSERT_EQ(::bind(listener.descriptor(), reinterpret_cast<sockaddr*>(&address), bytes), 0);
  ASSERT_EQ(::listen(listener.descriptor(), 1), 0);
  ::getsockname(listener.descriptor(), reinterpret_cast<sockaddr*>(&address), &bytes);
  std::thread peer([&] {
    const io::File stream(::accept(listener.descriptor(), nullptr, nullptr));
    // Read everything first: closing with unread data would send a reset.
    std::array<char, 4096> buffer{};
    while (::recv(stream.descriptor(), buffer.data(), buffer.size(), 0) == std::ssize(buffer)) {
    }
  });
  std::optional<std::string> join_result;
  f.joiner.join({"127.0.0.1:" + std::to_string(ntohs(address.sin_port))}, false,
                [&](std::size_t, const std::string& error) { join_result = error; });
  EXPECT_TRUE(f.run_until([&] { return join_result.has_value(); }));
  peer.join();
  EXPECT_EQ(join_result, "1 error occurred:\n\t* Failed to join 127.0.0.1: EOF\n\n");
  EXPECT_TRUE(std::ranges::any_of(f.log.ring(), [](const LogLine& line) {
    return line.text.find("has a different cluster label") != std::string::npos;
  }));
}

TEST(Joiner, ListsAllFailuresAndSerializesJoins) {
  JoinerFixture f("a");
  std::vector<std::string> ends;
  const auto record = [&](std::size_t count, const std::string& error) {
    ends.push_back(std::to_string(count) + " " + error);
  };
  f.joiner.join({"127.0.0.1", "127.0.0.1:99999"}, false, record);
  f.joiner.join({}, false, record);
  EXPECT_TRUE(f.run_until([&] { return ends.size() == 2; }));
  ASSERT_EQ(ends.size(), 2U);
  EXPECT_EQ(ends[0],
            "0 2 errors occurred:\n\t* Failed to join 127.0.0.1: dial tcp 127.0.0.1:1: connect: "
            "connection refused\n\t* Failed to resolve 127.0.0.1:99999: address 99999: invalid "
            "port\n\n");
  EXPECT_EQ(ends[1], "0 ");
}

// An RPC client that pipelines two joins starts the second from the first one's callback.
TEST(Joiner, CallbackCanStartAnotherJoin) {
  JoinerFixture f("a");
  std::size_t ends = 0;
  const std::vector<std::string> nowhere{"127.0.0.1"};
  const std::function<void(std::size_t, const std::string&)> again = [&](std::size_t,
                                                                         const std::string&) {
    if (++ends < 4) f.joiner.join(nowhere, false, again);
  };
  f.joiner.join(nowhere, false, again);
  f.joiner.join(nowhere, false, again);
  EXPECT_TRUE(f.run_until([&] { return ends == 5; }));
  for (int i = 0; i < 10; ++i) f.loop.run_once(std::chrono::milliseconds(5));
  EXPECT_EQ(ends, 5U);
}

}  // namespace
}  // namespace starling::agent
