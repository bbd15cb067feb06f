// Serializes the local push/pull state and parses it with the readers used for peers' states.
#include "core/sync/local_state.h"

#include <gtest/gtest.h>

#include "core/event_gossip/user_events.h"
#include "core/membership/alive.h"
#include "core/membership/hosting.h"
#include "core/membership/leave.h"
#include "core/membership/membership.h"
#include "core/membership/status.h"
#include "core/serf/serf_members.h"
#include "tests/support/bare_shard.h"
#include "tests/support/lone_node.h"
#include "tests/support/peer_messages.h"
#include "tests/support/stream_buffers.h"
#include "wire/serf_state.h"

namespace starling::test {
namespace {

struct StateSink {
  std::vector<std::string> left, statuses;
  std::size_t events = 0;
  LamportTime member{}, event{}, query{};
  void on_member_clock(LamportTime time) { member = time; }
  void on_event_clock(LamportTime time) { event = time; }
  void on_query_clock(LamportTime time) { query = time; }
  void on_left_member(std::string_view name) { left.emplace_back(name); }
  void on_status(std::string_view name, LamportTime time) {
    statuses.push_back(std::string(name) + "=" + std::to_string(to_number(time)));
  }
  void on_event(const UserEvent&) { ++events; }
};

struct NodeSink {
  std::vector<std::string> nodes;
  ByteVector user_state;
  bool on_header(const PushPullHeader&) { return true; }
  bool on_node(const NodeState& node) {
    nodes.push_back(std::string(node.name) + ":" + std::to_string(node.state) + ":" +
                    std::to_string(to_number(node.incarnation)));
    return true;
  }
  bool on_user_state(Bytes part) {
    user_state.insert(user_state.end(), part.begin(), part.end());
    return true;
  }
};

// Calls `between` after each step but the last.
ByteVector written_state(BareShard& shard, const std::function<void()>& between) {
  StreamBuffers buffers(1 << 20);
  const auto writer = std::make_unique<LocalStateWriter>(shard.state(), buffers.pool);
  writer->begin({.join = true});
  while (!writer->step({})) between();
  BlockQueue out(buffers.pool);
  writer->finish(out);
  return pop_all(out);
}

TEST(PushPullLocalState, ContainsAllNodesAndSerfState) {
  EngineOptions options = LoneNode::options_named("me");
  BareShard shard(options);
  const Instant now{};
  ASSERT_EQ(host(shard.membership(), now, {"me", options.advertise, {}}), HostError::none);
  apply_alive(shard.membership(), now, Peer{.name = "a", .host = 2}.alive(3), {});
  apply_alive(shard.membership(), now, Peer{.name = "b", .host = 3}.alive(4), {});
  apply_leave_intent(shard.membership(), now, {.time = LamportTime{6}, .node = "b"});
  apply_dead(shard.membership(), now, dead("b", 4, "b"), 0);
  apply_user_event(shard.event_gossip(), now,
                   {.time = LamportTime{2}, .name = "deploy", .payload = {}}, EventSource::gossip);

  const ByteVector bytes = written_state(shard, [] {});
  const Bytes local_state = bytes;
  ASSERT_FALSE(local_state.empty());
  EXPECT_EQ(local_state.front(), std::byte{6});

  std::vector<std::byte> carry(65'536);
  PushPullReader push_pull({}, carry);
  NodeSink nodes;
  const auto progress = push_pull.feed(local_state.subspan(1), nodes);
  ASSERT_TRUE(progress);
  EXPECT_EQ(*progress, PushPullReader::Progress::done);
  EXPECT_TRUE(push_pull.header().join);
  std::ranges::sort(nodes.nodes);
  EXPECT_EQ(nodes.nodes, (std::vector<std::string>{"a:0:3", "b:3:4", "me:0:1"}));

  SerfStateReader state(carry);
  StateSink sink;
  ASSERT_EQ(nodes.user_state.front(), std::byte{2});
  const auto read = state.feed(Bytes(nodes.user_state).subspan(1), sink);
  ASSERT_TRUE(read);
  EXPECT_EQ(sink.left, std::vector<std::string>{"b"});
  std::ranges::sort(sink.statuses);
  EXPECT_EQ(sink.statuses, (std::vector<std::string>{"a=0", "b=6", "me=0"}));
  EXPECT_EQ(sink.events, 1u);
  EXPECT_EQ(to_number(sink.member), 7u);
  EXPECT_EQ(to_number(sink.event), 3u);
  EXPECT_EQ(to_number(sink.query), 1u);
}

TEST(PushPullLocalState, MembersThatReturnBetweenStepsAreNeverLeftAtTheTimeOfTheirJoin) {
  EngineOptions options = LoneNode::options_named("me");
  options.capacity.members_max = 1'024;
  BareShard shard(options);
  ASSERT_EQ(host(shard.membership(), {}, {"me", options.advertise, {}}), HostError::none);
  for (int i = 0; i < 1'000; ++i) {
    const std::string name = std::to_string(i);
    apply_alive(shard.membership(), {}, Peer{.name = name}.alive(1), {});
    apply_leave_intent(shard.membership(), {}, {.time = LamportTime{1}, .node = name});
    apply_dead(shard.membership(), {}, dead(name, 1, name), 0);
  }
  int returned = 0;
  const ByteVector bytes = written_state(shard, [&] {
    for (int i = 0; i < 20; ++i) {
      const std::string name = std::to_string(++returned * 37 % 1'000);
      apply_alive(shard.membership(), {}, Peer{.name = name}.alive(2), {});
      apply_join_intent(shard.membership(), {}, {.time = LamportTime{2}, .node = name});
    }
  });
  EXPECT_GT(returned, 300);

  ByteVector carry(65'536);
  NodeSink nodes;
  ASSERT_EQ(PushPullReader({}, carry).feed(Bytes(bytes).subspan(1), nodes),
            PushPullReader::Progress::done);
  EXPECT_EQ(nodes.nodes.size(), 1'001u);
  StateSink sink;
  ASSERT_EQ(SerfStateReader(carry).feed(Bytes(nodes.user_state).subspan(1), sink),
            SerfStateReader::Progress::done);
  EXPECT_GT(sink.left.size(), 100u);
  for (const std::string& name : sink.left)
    EXPECT_EQ(std::ranges::count(sink.statuses, name + "=2"), 0);
}

TEST(PushPullLocalState, OwnLeaveIsNotListedAsAJoin) {
  const EngineOptions options = LoneNode::options_named("me");
  BareShard shard(options);
  ASSERT_EQ(host(shard.membership(), {}, {"me", options.advertise, {}}), HostError::none);
  apply_alive(shard.membership(), {}, Peer{.name = "a", .host = 2}.alive(3), {});
  apply_join_intent(shard.membership(), {}, {.time = LamportTime{6}, .node = "a"});
  begin_leave(shard.membership(), {}, *shard.state().hosted.find("me"), 0);

  const ByteVector bytes = written_state(shard, [] {});
  std::vector<std::byte> carry(65'536);
  NodeSink nodes;
  ASSERT_TRUE(PushPullReader({}, carry).feed(Bytes(bytes).subspan(1), nodes));
  StateSink sink;
  ASSERT_TRUE(SerfStateReader(carry).feed(Bytes(nodes.user_state).subspan(1), sink));
  std::ranges::sort(sink.statuses);
  EXPECT_EQ(sink.statuses, (std::vector<std::string>{"a=6", "me=0"}));
}

}  // namespace
}  // namespace starling::test
