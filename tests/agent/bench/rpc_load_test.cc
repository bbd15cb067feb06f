#include "agent/bench/rpc_load.h"

#include <sys/socket.h>

#include "agent/api/rpc/messages.h"
#include "tests/agent/bench/bench_node.h"

namespace starling::agent {
namespace {

using namespace std::chrono_literals;

// The test plays the agent at the other end of a socket pair.
class RpcLoadSocket : public testing::Test {
 protected:
  RpcLoadSocket() {
    int ends[2] = {-1, -1};
    EXPECT_EQ(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
    client_ = io::File(ends[0]);
    agent_ = io::File(ends[1]);
  }
  // Three events are overdue, and the next one is due after 30 seconds.
  static BenchSchedule three_due() {
    return BenchSchedule({.load = load_from_now({0, 1, 3'000, 64}), .senders = 60, .offset = 150s});
  }
  std::string receive_requests() {
    pollfd entry{.fd = agent_.descriptor(), .events = POLLIN};
    EXPECT_EQ(poll(&entry, 1, 60'000), 1);
    std::string bytes(4'096, '\0');
    bytes.resize(
        static_cast<std::size_t>(std::max<ssize_t>(read(entry.fd, bytes.data(), bytes.size()), 0)));
    return bytes;
  }
  void respond(const ResponseHeader& header) {
    std::string bytes;
    append(bytes, header);
    for (const char& byte : bytes) ASSERT_EQ(write(agent_.descriptor(), &byte, 1), 1);
  }
  io::File client_, agent_;
};

TEST_F(RpcLoadSocket, PipelinesRequestsAndCountsRefusals) {
  RpcLoad load(client_.descriptor(), three_due(), 1min);
  const std::string requests = receive_requests();
  load.stop();
  Reader in(as_bytes(requests));
  for (std::uint64_t i = 0; i < 3; ++i) {
    RequestHeader header;
    EventRequest event;
    read_value(in, header);
    read_value(in, event);
    ASSERT_TRUE(in.ok());
    EXPECT_EQ(header.command, "event");
    EXPECT_TRUE(event.benchmark);
    EXPECT_EQ(BenchHeader::read(as_bytes(event.payload.value())).value().sequence, i);
    respond({.error = i == 1 ? "too large" : "", .sequence = header.sequence});
  }
  const RpcLoad::Result result = load.finish();
  EXPECT_EQ(result.accepted, 2U);
  EXPECT_EQ(result.refused, 1U);
  EXPECT_EQ(result.refusal, "too large");
  EXPECT_EQ(result.error, "");
}

TEST_F(RpcLoadSocket, SilentAgentFailsLoad) {
  EXPECT_EQ(RpcLoad(client_.descriptor(), three_due(), 10ms).finish().error,
            "agent did not respond to events");
}

TEST_F(RpcLoadSocket, ResponseOutOfOrderFailsLoad) {
  respond({.sequence = 1});
  EXPECT_EQ(RpcLoad(client_.descriptor(), three_due(), 1min).finish().error,
            "invalid response from the agent");
}

TEST_F(RpcLoadSocket, ClosedConnectionFailsLoad) {
  shutdown(agent_.descriptor(), SHUT_WR);
  EXPECT_EQ(RpcLoad(client_.descriptor(), three_due(), 1min).finish().error, "client closed");
}

}  // namespace
}  // namespace starling::agent
