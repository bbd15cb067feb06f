// Tests commands and their completion events.
#include <gtest/gtest.h>

#include <set>

#include "tests/support/hand_node.h"
#include "tests/support/lone_node.h"
#include "tests/support/node_helpers.h"
#include "tests/support/peer_messages.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

TEST(SerfTags, SetMetaBroadcastsHigherIncarnation) {
  LoneNode node = quiet_node();
  node.receive_message(Peer{.name = "a"}.alive(1));
  node.advance(2s);
  node.take_packets();
  node.take_events();
  node.command({.request_id = 3, .what = commands::SetMeta{.meta = as_bytes("meta")}});
  EXPECT_EQ(member_changes(node, "me"), (std::vector<std::string>{"member-update"}));
  node.advance(5s);
  std::uint32_t incarnation = 0;
  for (const ByteVector& message : node.take_messages(MessageType::alive)) {
    Scratch scratch;
    const auto alive = decode_alive(body_of(message), scratch);
    if (alive->node != "me") continue;
    incarnation = to_number(alive->incarnation);
    EXPECT_EQ(as_text(alive->meta), "meta");
  }
  EXPECT_EQ(incarnation, 2u);
  EXPECT_EQ(finished(node), (std::vector<Done>{{3, CommandResult::ok, ""}}));
}

// Member events fill the event ring, and the application drains it late.
TEST(Completions, AreNotLostWhileEventRingIsFull) {
  EngineOptions options = LoneNode::options_named("me");
  options.capacity.members_max = 2'000;
  options.capacity.event_ring_bytes = 64u << 10;
  options.swim.probe_interval = Duration::zero();
  options.traces = 0;
  HandNode node(options);
  for (std::uint32_t i = 0; i < 1'500; ++i) {
    const std::string name = "worker-" + std::to_string(i);
    node.receive(0, datagram_of(Peer{.name = name}.alive(1)));
  }
  std::uint64_t request_id = 0;
  std::uint64_t stats = 0, ends = 0;
  for (int round = 0; round < 10; ++round) {
    for (const commands::Any& what : std::initializer_list<commands::Any>{
             commands::Stats{}, commands::Coordinate{.name = "worker-7"},
             commands::Explain{.name = "worker-7"}, commands::ForceLeave{.name = "worker-7"},
             commands::UserEvent{.name = "worker-7"},
             commands::Query{.name = "worker-7", .timeout = 1s}}) {
      stats += std::holds_alternative<commands::Stats>(what);
      ends += std::holds_alternative<commands::Query>(what);
      ASSERT_TRUE(node.command({.request_id = ++request_id, .what = what}));
    }
    node.poll_all();
  }
  for (int i = 0; i < 100; ++i) {
    node.drain();
    node.pass(100ms);
    node.poll_all();
  }
  std::set<std::uint64_t> answered;
  for (const CapturedEvent& kept : node.events()) {
    if (!kept.is<events::Done>() && !kept.is<events::Stats>()) continue;
    EXPECT_TRUE(answered.insert(kept.request_id()).second) << "request id " << kept.request_id();
  }
  EXPECT_EQ(answered.size(), request_id);
  EXPECT_EQ(node.count<events::Stats>(), stats);
  EXPECT_EQ(node.count<events::QueryDone>(), ends);
}

}  // namespace
}  // namespace starling::test
