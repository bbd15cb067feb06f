#include "node/member/join/join_loop.h"

#include "tests/node/member/fixture.h"
#include "tests/node/member/member_event.h"

namespace starling::member {
namespace {

struct JoinLoopTest : testing::Test, MemberFixture {
  JoinLoopTest() : MemberFixture("a") {}
  void resolve(Lookup lookup) override {
    if (lookup.target != "hangs") return MemberFixture::resolve(std::move(lookup));
    ++hung_lookups;
  }
  void start(JoinLoop::Options options) { member().start_joins(std::move(options)); }
  bool has_peers_within(Duration time, std::size_t peers = 1) {
    return run_until([&] { return mirror.living() == peers + 1; }, time);
  }
  std::size_t checks_during(Duration time) {
    lines.clear();
    run_for(time);
    return logged("Partition check of");
  }
  Endpoint dead() const { return world.links().endpoint(sim::NodeId{9}); }

  MemberFixture b{"b"}, c{"c"};
  int hung_lookups = 0;
};

TEST_F(JoinLoopTest, FailedStartJoinEndsTheLoop) {
  Error result;
  start({.start_join = {"n009"},
         .retry_join = {b.address()},
         .on_started = [&](std::size_t, const Error& error) { result = error; }});
  EXPECT_FALSE(has_peers_within(1min));
  EXPECT_TRUE(result.text.contains("connection refused")) << result.text;
}

TEST_F(JoinLoopTest, GivesUpAfterTheIntervalsOfRetryMax) {
  bool exhausted = false;
  start({.retry_join = {"n009"}, .retries_max = 2, .on_exhausted = [&] { exhausted = true; }});
  EXPECT_FALSE(run_until([&] { return exhausted; }, 59s));
  EXPECT_TRUE(run_until([&] { return exhausted; }, 2s));
}

TEST_F(JoinLoopTest, RestartedMemberDialsItsSeedEveryTenSeconds) {
  start({.retry_join = {"n009"}, .earlier = {{.name = "gone", .endpoint = dead()}}});
  run_for(2min);
  for (int round = 0; round < 10; ++round) {
    lines.clear();
    run_for(10s);
    EXPECT_GE(logged("Joining cluster"), 1U) << round;
  }
}

TEST_F(JoinLoopTest, WithoutAutoRejoinMakesSerfsAttempts) {
  start({.retry_join = {"n009"}, .retries_max = 2, .auto_rejoin = false});
  run_for(10min);
  EXPECT_EQ(logged("Joining cluster"), 3U);
  EXPECT_EQ(logged("maximum retry join attempts"), 1U);
}

TEST_F(JoinLoopTest, WithoutAutoRejoinEndsAtTheFirstContact) {
  start({.retry_join = {"n009", b.address()}, .auto_rejoin = false});
  EXPECT_EQ(checks_during(10min), 0U);
  EXPECT_EQ(logged("Join completed. Synced with 1 initial agents"), 1U);
}

TEST_F(JoinLoopTest, SlowTargetsDelayOthersOnlyBriefly) {
  world.links().close(node, c.node);
  start({.retry_join = {c.address(), b.address()}});
  EXPECT_TRUE(has_peers_within(500ms));
}

TEST_F(JoinLoopTest, HungLookupIsNotRepeatedAndBlocksNoRetry) {
  world.links().close(node, b.node);
  start({.retry_join = {"hangs", b.address()}});
  run_for(1min);
  world.links().open_again(node, b.node);
  EXPECT_TRUE(has_peers_within(31s));
  EXPECT_EQ(hung_lookups, 1);
}

TEST_F(JoinLoopTest, TriesEarlierPeersUntilOneResponds) {
  start({.earlier = {{"gone", dead()}, {"b", b.endpoint()}, {"c", c.endpoint()}},
         .auto_rejoin = false});
  EXPECT_FALSE(member().join_loop().has_tried());
  run_for(1min);
  EXPECT_TRUE(member().join_loop().has_tried());
  EXPECT_EQ(logged("Attempting re-join"), 2U);
  EXPECT_EQ(logged("Re-joined to previously known node: b: "), 1U);
}

TEST_F(JoinLoopTest, IsolatedMemberBacksOffButNeverGivesUp) {
  start({.earlier = {{"gone", dead()}}});
  EXPECT_NEAR(static_cast<double>(checks_during(100s)), 8.5, 3.5);
  EXPECT_EQ(logged("Failed to re-join any previously known node"), 1U);
  EXPECT_NEAR(static_cast<double>(checks_during(3000s)), 150, 50);
}

TEST_F(JoinLoopTest, DoesNotDialLiveMembers) {
  start({.start_join = {address(), b.address()}});
  ASSERT_TRUE(has_peers_within(1s));
  run_for(1s);
  EXPECT_EQ(checks_during(2000s), 0U);
}

TEST_F(JoinLoopTest, MergesPartitions) {
  world.links().close(node, c.node);
  start({.start_join = {b.address(), c.address()}});
  run_for(1h);
  world.links().open_again(node, c.node);
  EXPECT_TRUE(has_peers_within(31s, 2));
}

TEST_F(JoinLoopTest, PausesGrowWithAddressesButNotWithHostedMembers) {
  start({.start_join = {b.address(), "n009"}});
  for (const bool hosted : {true, false}) {
    for (std::uint16_t i = 0; i < 320; ++i) {
      const std::string name = "m" + std::to_string(i);
      events::Member event = joined(name);
      event.endpoint = hosted ? b.endpoint() : Endpoint{IpAddress::v4(10, 9, 9, 9), i};
      member().route({.what = event});
    }
    run_for(1min);
    const std::size_t checks = checks_during(20min);
    EXPECT_GE(checks, hosted ? 120U : 3U);
    EXPECT_LE(checks, hosted ? 240U : 12U);
  }
}

}  // namespace
}  // namespace starling::member
