#include "core/messaging/delegate.h"

#include <gtest/gtest.h>

#include "tests/support/message_pair.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

TEST(MemberlistDelegate, LaterBroadcastReplacesItsKeyAndFullQueueRefuses) {
  MessagePair pair(ClusterProtocol::memberlist,
                   [](EngineOptions& options) { options.memberlist.broadcasts_max = 3; });
  const auto queue = [&](std::string_view key, std::string_view payload) {
    return pair.execute(commands::Broadcast{key, as_bytes(payload)});
  };
  EXPECT_EQ(queue("k", std::string(1'400, 'x')), CommandResult::too_large);
  EXPECT_EQ(queue("k", "old"), CommandResult::ok);
  EXPECT_EQ(queue("", "one"), CommandResult::ok);
  EXPECT_EQ(queue("", "two"), CommandResult::ok);
  EXPECT_EQ(queue("", "surplus"), CommandResult::no_capacity);
  EXPECT_EQ(queue("other", "surplus"), CommandResult::no_capacity);
  EXPECT_EQ(queue("k", "newer"), CommandResult::ok);
  ASSERT_EQ(pair.join(), CommandResult::ok);
  pair.run(2s);
  std::set<std::string_view> received;
  for (const auto& message : all_of_kind<events::Message>(pair.at_b))
    received.insert(as_text(message.payload));
  EXPECT_EQ(received, (std::set<std::string_view>{"newer", "one", "two"}));
  for (const char* key : {"x", "y", "z"}) EXPECT_EQ(queue(key, key), CommandResult::ok);
}

TEST(MemberlistDelegate, PushPullExchangesStatesWithTheJoinFlag) {
  MessagePair pair(
      ClusterProtocol::memberlist,
      [](EngineOptions& options) { options.swim.push_pull_interval = 2s; }, 2);
  const std::string large = counting_text(1u << 20);
  EXPECT_EQ(pair.execute(commands::SetLocalState{.borrowed_payload = as_bytes(large)}),
            CommandResult::ok);
  EXPECT_EQ(pair.execute(commands::SetLocalState{.borrowed_payload = as_bytes(large + "x")}),
            CommandResult::too_large);
  pair.b.command({.what = commands::SetLocalState{.payload = as_bytes("small")}});
  ASSERT_EQ(pair.join(), CommandResult::ok);
  pair.run(5s);
  for (const auto* events : {&pair.at_a, &pair.at_b}) {
    const auto states = all_of_kind<events::PeerState>(*events);
    ASSERT_GT(states.size(), 1u);
    for (const auto& state : states) {
      EXPECT_EQ(state.join, &state == &states.front());
      EXPECT_TRUE(as_text(state.payload) == (events == &pair.at_a ? "small" : large));
    }
  }
}

}  // namespace
}  // namespace starling::test
