// Merging a peer's state (protocol/memberlist sections 7.2 and 10.6, protocol/serf section 7).
#include "core/sync/merge.h"

#include <gtest/gtest.h>

#include "core/event_gossip/state.h"
#include "core/membership/hosting.h"
#include "core/sync/member_set.h"
#include "tests/support/bare_shard.h"
#include "tests/support/lone_node.h"
#include "tests/support/peer_messages.h"

namespace starling::test {
namespace {

class Merging : public testing::Test {
 protected:
  Merging()
      : options_(LoneNode::options_named("me")),
        shard_(options_),
        node_(shard_.state()),
        session_(*shard_.sync().sessions.acquire(Session::Kind::inbound)) {
    host(shard_.membership(), Instant{}, {options_.name, options_.advertise, {}});
  }
  static NodeState state_of(const Peer& peer, std::int64_t state, std::uint32_t incarnation = 1) {
    return {.name = peer.name,
            .address = peer.address.bytes(),
            .port = 7946,
            .incarnation = Incarnation{incarnation},
            .state = state,
            .versions = sane_versions};
  }
  MemberState state_in_table(std::string_view name) {
    return node_.members.state(*node_.members.find(hash_name(name), name));
  }
  bool known(std::string_view name) {
    return node_.members.find(hash_name(name), name).has_value();
  }

  EngineOptions options_;
  BareShard shard_;
  ShardState& node_;
  Session& session_;
};

TEST_F(Merging, DeadBecomesSuspectAndLeftBecomesLeft) {
  MergeSink sink(shard_.sync(), Instant{}, session_);
  sink.on_push_pull_header({.nodes = 5});
  const Peer a{.name = "a", .host = 2}, b{.name = "b", .host = 3}, c{.name = "c", .host = 4};
  for (const Peer& peer : {a, b, c}) sink.on_node(state_of(peer, 0));
  sink.on_node(state_of(a, 2));
  sink.on_node(state_of(b, 3));
  sink.on_node(state_of(c, 9, 5));
  EXPECT_EQ(state_in_table("a"), MemberState::suspect)
      << "a peer's state must not mark a member dead";
  EXPECT_EQ(state_in_table("b"), MemberState::left);
  EXPECT_EQ(state_in_table("c"), MemberState::alive) << "an unknown state must be ignored";
}

TEST_F(Merging, StopsAtFirstIncompatibleEntry) {
  MergeSink sink(shard_.sync(), Instant{}, session_);
  sink.on_push_pull_header({.nodes = 3});
  sink.on_node(state_of({.name = "a", .host = 2}, 0));
  NodeState odd = state_of({.name = "b", .host = 3}, 0);
  const auto versions =
      encode_versions({.delegate_min = 0, .delegate_max = 0, .delegate_current = 0});
  odd.versions = versions;
  EXPECT_TRUE(sink.on_node(odd)) << "reading must continue so that a response is sent";
  sink.on_node(state_of({.name = "c", .host = 4}, 0));
  EXPECT_TRUE(session_.merge_refused);
  EXPECT_TRUE(known("a"));
  EXPECT_FALSE(known("b"));
  EXPECT_FALSE(known("c"));
}

TEST_F(Merging, OversizedStateFillsTableAndIsReadToEnd) {
  MergeSink sink(shard_.sync(), Instant{}, session_);
  sink.on_push_pull_header({.nodes = 1000});
  for (int i = 0; i < 1000; ++i) {
    const std::string name = "node-" + std::to_string(i);
    EXPECT_TRUE(sink.on_node(state_of({.name = name}, i % 4)));
  }
  for (int i = 0; i < 1000; ++i) {
    const std::string name = "node-" + std::to_string(i);
    sink.on_left_member(name);
    sink.on_status(name, LamportTime{5});
  }
  EXPECT_EQ(node_.members.size(), options_.capacity.members_max);
  EXPECT_GT(node_.counters.members_refused, 0u);
  EXPECT_FALSE(session_.merge_refused);
  EXPECT_TRUE(known("node-0"));
  EXPECT_FALSE(known("node-996"));
}

TEST_F(Merging, LeftMemberBecomesLeaveIntentThatWinsATie) {
  MergeSink sink(shard_.sync(), Instant{}, session_);
  sink.on_push_pull_header({.nodes = 1});
  sink.on_node(state_of({.name = "a", .host = 2}, 0));
  sink.on_status("a", LamportTime{5});
  sink.on_left_member("a");
  sink.on_left_member("unknown");
  sink.on_status("a", LamportTime{5});
  sink.on_status("unknown", LamportTime{7});
  const Slot a = *node_.members.find(hash_name("a"), "a");
  EXPECT_EQ(node_.serf.status(a), MemberStatus::leaving);
  EXPECT_EQ(to_number(node_.serf.status_time(a)), 5u) << "its next join has the time 6";
  EXPECT_EQ(node_.recent_intents.find(hash_name("unknown")),
            (RecentIntent{IntentKind::leave, LamportTime{7}}));
  EXPECT_EQ(node_.intent_queue.size(), 0u) << "merged intents must not be rebroadcast";
}

TEST_F(Merging, EarlierLeaveOfAStarlingMemberDoesNotMarkItsNextRun) {
  MergeSink sink(shard_.sync(), Instant{}, session_);
  const auto rejoin = [&](const Peer& peer) {
    Alive alive = peer.alive(2);
    alive.abilities = ability_extensions;
    apply_alive(shard_.membership(), Instant{}, alive, {});
  };
  rejoin({.name = "before", .host = 2});
  sink.on_push_pull_header({});
  for (const char* const name : {"before", "after"}) {
    sink.on_left_member(name);
    sink.on_status(name, LamportTime{5});
  }
  rejoin({.name = "after", .host = 3});
  for (const char* const name : {"before", "after"})
    EXPECT_EQ(node_.serf.status(*node_.members.find(hash_name(name), name)), MemberStatus::alive);
}

TEST_F(Merging, TimeOfLeaveDoesNotGrowWithEachState) {
  MergeSink sink(shard_.sync(), Instant{}, session_);
  sink.on_node(state_of({.name = "a", .host = 2}, 0));
  const Slot a = *node_.members.find(hash_name("a"), "a");
  for (int i = 0; i < 3; ++i) {
    sink.on_push_pull_header({});
    sink.on_left_member("a");
    sink.on_status("a", std::max(LamportTime{5}, node_.serf.status_time(a)));
  }
  EXPECT_EQ(node_.serf.status(a), MemberStatus::leaving);
  sink.on_push_pull_header({});
  sink.on_status("a", LamportTime{6});
  EXPECT_EQ(node_.serf.status(a), MemberStatus::alive) << "its next join must be newer";
}

TEST_F(Merging, LeftMemberTakesTheTimeOfAJoinOnlyWhenItReturns) {
  MergeSink sink(shard_.sync(), Instant{}, session_);
  const test::Peer peer{.name = "a", .host = 2};
  NodeState row = state_of(peer, 0);
  sink.on_node(row);
  const Slot a = *node_.members.find(hash_name("a"), "a");
  apply_leave_intent(shard_.membership(), Instant{}, {.time = LamportTime{5}, .node = "a"});
  apply_dead(shard_.membership(), Instant{},
             {.incarnation = row.incarnation, .node = "a", .from = "a"}, 0);
  EXPECT_TRUE(
      apply_join_intent(shard_.membership(), Instant{}, {.time = LamportTime{9}, .node = "a"}));
  EXPECT_EQ(to_number(node_.serf.status_time(a)), 5u);
  row.incarnation = Incarnation{100};
  sink.on_node(row);
  EXPECT_EQ(to_number(node_.serf.status_time(a)), 9u);
}

TEST_F(Merging, LeftListDoesNotCarryOverToNextState) {
  MergeSink sink(shard_.sync(), Instant{}, session_);
  sink.on_push_pull_header({.nodes = 1});
  sink.on_node(state_of({.name = "a", .host = 2}, 0));
  sink.on_left_member("a");
  sink.on_push_pull_header({.nodes = 1});
  sink.on_status("a", LamportTime{5});
  EXPECT_EQ(node_.serf.status(*node_.members.find(hash_name("a"), "a")), MemberStatus::alive);
}

TEST_F(Merging, RefutesLocalMemberListedAsLeft) {
  MergeSink sink(shard_.sync(), Instant{}, session_);
  sink.on_push_pull_header({.nodes = 0});
  sink.on_left_member("me");
  sink.on_status("me", LamportTime{5});
  EXPECT_EQ(node_.serf.status(node_.hosted.at(0).slot), MemberStatus::alive);
  EXPECT_EQ(node_.intent_queue.size(), 1u) << "a join intent, newer than the leave";
}

// Merged events may be old, and peers that lack them recover them on their own.
TEST_F(Merging, DoesNotGossipMergedEvents) {
  MergeSink sink(shard_.sync(), Instant{}, session_);
  sink.on_push_pull_header({.nodes = 1});
  sink.on_node(state_of({.name = "a", .host = 2}, 0));
  sink.on_event({.time = LamportTime{1}, .name = "deploy", .payload = {}});
  EXPECT_EQ(node_.counters.user_events, 1u);
  EXPECT_EQ(shard_.event_gossip().rounds.events_count, 0u) << "no gossip to starling peers";
  EXPECT_EQ(node_.event_queue.size(), 0u) << "no gossip to Serf peers";
}

TEST_F(Merging, DropsMalformedUserStateAndIgnoresRest) {
  MergeSink sink(shard_.sync(), Instant{}, session_);
  sink.on_push_pull_header({.nodes = 0});
  EXPECT_TRUE(sink.on_user_state(from_hex("02c1")));
  EXPECT_TRUE(sink.on_user_state(from_hex("ffff")));
  EXPECT_TRUE(session_.state_broken);
  EXPECT_EQ(node_.counters.messages_dropped, 1u);
}

TEST_F(Merging, RefutesAStatusTimeThatTheLocalMemberHasNotAnnounced) {
  MergeSink sink(shard_.sync(), Instant{}, session_);
  sink.on_push_pull_header({.nodes = 1});
  sink.on_node(state_of({.name = "serf", .host = 2}, 0));
  for (int repeat = 0; repeat < 2; ++repeat) sink.on_status("me", LamportTime{5});
  EXPECT_EQ(node_.intent_queue.size(), 0u);
  sink.on_status("me", LamportTime{6});
  EXPECT_EQ(node_.intent_queue.size(), 1u);
  EXPECT_GT(node_.serf.status_time(node_.hosted.at(0).slot), LamportTime{7});
}

// A starling peer may have copied the time from a Serf peer, or received a forced leave.
TEST_F(Merging, RefutesAStatusTimeFromAPulledPage) {
  MergeSink(shard_.sync(), Instant{}, session_).on_status("me", LamportTime{5});
  const Slot slot = node_.hosted.at(0).slot;
  std::array<std::byte, 256> page;
  Writer out(page);
  SyncRecordWriter(out).add({.name = "me",
                             .incarnation = node_.members.incarnation(slot),
                             .endpoint = options_.advertise,
                             .versions = node_.members.versions(slot),
                             .meta = node_.members.meta(slot),
                             .status_time = LamportTime{6}});
  ASSERT_TRUE(MemberSet(shard_.sync(), Instant{}).merge(out.written()));
  EXPECT_EQ(node_.intent_queue.size(), 1u);
  EXPECT_GT(node_.serf.status_time(slot), LamportTime{6});
}

}  // namespace
}  // namespace starling::test
