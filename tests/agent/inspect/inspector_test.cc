#include "agent/inspect/inspector.h"

#include <gtest/gtest.h>

#include "tests/agent/inspect/fixtures.h"

namespace starling::agent::inspect {
namespace {

TEST(Inspector, EachRoundReportsEachFailedAddressOnce) {
  EventLoop loop;
  int rounds = 0;
  Inspector inspector(loop,
                      {.addresses = {"127.0.0.1:1", "127.0.0.1:1", "127.0.0.1:99999"},
                       .interval = std::chrono::milliseconds(1)},
                      {}, [&](const Report& report, std::size_t) {
                        EXPECT_EQ(report.problems().size(), 2U);
                        if (++rounds == 2) loop.stop();
                      });
  loop.run();
}

}  // namespace
}  // namespace starling::agent::inspect
