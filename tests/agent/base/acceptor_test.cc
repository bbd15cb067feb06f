#include "agent/base/acceptor.h"

#include <vector>

#include <gtest/gtest.h>

#include "tests/agent/api/http/web_client.h"
#include "tests/agent/base/few_descriptors.h"
#include "tests/support/sanitized.h"

namespace starling::agent {
namespace {

using namespace std::chrono_literals;

class AcceptorTest : public ::testing::Test {
 protected:
  bool wait_for_connections(std::size_t count) {
    const Instant until = EventLoop::now() + 20s;
    while (connections.size() < count && EventLoop::now() < until) loop.run_once(10ms);
    return connections.size() == count;
  }

  EventLoop loop;
  std::vector<std::string> lines;
  Log log{LogLevel::err, [this](std::string_view line) { lines.emplace_back(line); }};
  std::vector<ListenSocket::Connection> connections;
  Acceptor acceptor{loop,
                    log,
                    std::move(ListenSocket::open("127.0.0.1:0").value()),
                    {"agent.test", "test"},
                    [this](ListenSocket::Connection connection) {
                      connections.push_back(std::move(connection));
                    }};
};

TEST_F(AcceptorTest, BacksOffWithoutDescriptorsThenAccepts) {
  if (test::sanitized) GTEST_SKIP() << "the sanitizer needs a pipe for its type checks";
  log.open_gate();
  io::File client;
  {
    const FewDescriptors few(1);
    client = web_dial(acceptor.bound());
    int iterations = 0;
    for (const Instant until = EventLoop::now() + 500ms; EventLoop::now() < until; ++iterations) {
      loop.run_once(50ms);
    }
    EXPECT_LT(iterations, 50);
    EXPECT_TRUE(connections.empty());
  }
  EXPECT_TRUE(wait_for_connections(1));
  ASSERT_FALSE(lines.empty());
  EXPECT_NE(lines.front().find("agent.test: Failed to accept client: too many open files"),
            std::string::npos)
      << lines.front();
}

TEST_F(AcceptorTest, EndBatchDefersFurtherConnectionsToNextIteration) {
  int accepted = 0;
  Acceptor single(loop, log, *ListenSocket::open("127.0.0.1:0"), {}, [&](ListenSocket::Connection) {
    ++accepted;
    single.end_batch();
  });
  const io::File first = web_dial(single.bound()), second = web_dial(single.bound());
  for (const int expected : {1, 2}) {
    loop.run_once(20s);
    EXPECT_EQ(accepted, expected);
  }
}

}  // namespace
}  // namespace starling::agent
