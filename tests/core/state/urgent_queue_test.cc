// Tests of which updates are urgent (core/state/urgent_queue.h). tests/core/detector/urgent_test.cc
// covers how they are sent.
#include "core/state/urgent_queue.h"

#include <gtest/gtest.h>

#include "tests/support/node_helpers.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

// Whether the node sends a packet in the same poll in which it receives `message`.
template <class Message>
bool sends_immediately(const Message& message) {
  LoneNode node = quiet_node();
  for (const std::string_view name : {"a", "b", "c"}) {
    node.receive_message(Peer{.name = name, .host = static_cast<std::uint8_t>(name[0])}.alive(1));
  }
  node.advance(5s);
  node.take_packets();
  node.receive_message(message);
  return !node.take_packets().empty();
}

TEST(UrgentQueue, OnlyDeathsAndTheirRefutationsAreUrgent) {
  EXPECT_TRUE(sends_immediately(dead("a", 1, "b")));
  EXPECT_TRUE(sends_immediately(dead("me", 1, "b")));
  EXPECT_FALSE(sends_immediately(dead("a", 1, "a"))) << "a graceful leave";
  EXPECT_FALSE(sends_immediately(suspect("a", 1, "b")));
  EXPECT_FALSE(sends_immediately(suspect("me", 1, "b")));
}

}  // namespace
}  // namespace starling::test
