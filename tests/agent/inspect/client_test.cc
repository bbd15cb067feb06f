#include "agent/inspect/client.h"

#include <gtest/gtest.h>

#include "tests/agent/inspect/fixtures.h"

namespace starling::agent::inspect {
namespace {

TEST(InspectClient, RequestsAndRetriesKeepToTheRate) {
  EventLoop loop;
  Client client(loop, {.timeout = std::chrono::milliseconds(3), .rate = 100});
  const Instant start = EventLoop::now();
  int pending = 5;
  for (int i = 0; i < 5; ++i) {
    client.ping(closed_port, [&](const Reachability& result) {
      EXPECT_FALSE(result.udp || result.tcp);
      if (--pending == 0) loop.stop();
    });
  }
  loop.run();
  const int requests = 5 * (1 + Client::udp_attempts);
  EXPECT_GE(EventLoop::now() - start, (requests - 1) * std::chrono::milliseconds(10));
}

TEST(InspectClient, MemberWithoutAddressIsUnreachable) {
  EventLoop loop;
  Client client(loop, {});
  client.read_view({}, [&](const View& view) {
    EXPECT_EQ(view.error, "the member advertises no valid address.");
    loop.stop();
  });
  loop.run();
}

}  // namespace
}  // namespace starling::agent::inspect
