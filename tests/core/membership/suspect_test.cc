// Suspect messages (protocol/memberlist section 10.3).
#include <gtest/gtest.h>

#include "core/membership/membership.h"
#include "tests/support/lone_node.h"
#include "tests/support/node_helpers.h"
#include "tests/support/peer_messages.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

std::vector<TraceKind> traces_about(LoneNode& node, std::string_view name) {
  std::vector<TraceKind> kinds;
  for (const CapturedEvent& kept : node.take_events()) {
    if (kept.is<events::Trace>() && kept.name() == name) {
      kinds.push_back(kept.as<events::Trace>()->kind);
    }
  }
  return kinds;
}

TEST(SwimSuspect, StartsSuspicionAndCountsEachConfirmerOnce) {
  LoneNode node = node_named("me");
  for (std::uint8_t host = 2; host < 8; ++host) {
    const std::string name(1, static_cast<char>('a' + host));
    node.receive_message(Peer{.name = name, .host = host}.alive(5));
  }
  node.take_events();
  node.receive_message(suspect("c", 4, "d"));
  EXPECT_TRUE(traces_about(node, "c").empty()) << "the incarnation is stale";
  node.receive_message(suspect("unknown", 5, "d"));
  EXPECT_TRUE(traces_about(node, "unknown").empty());
  node.receive_message(suspect("c", 5, "d"));
  EXPECT_EQ(traces_about(node, "c"), std::vector{TraceKind::suspect_started});
  node.receive_message(suspect("c", 5, "d"));
  EXPECT_TRUE(traces_about(node, "c").empty()) << "a duplicate from the same accuser";
  node.receive_message(suspect("c", 5, "e"));
  EXPECT_EQ(traces_about(node, "c"), std::vector{TraceKind::suspect_confirmed});
}

}  // namespace
}  // namespace starling::test
