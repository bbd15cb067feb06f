#include "node/member/member.h"

#include "tests/node/member/fixture.h"
#include "tests/node/member/member_event.h"

namespace starling::member {
namespace {

TEST(Member, HostReceivesMemberEventsAfterTheMirrorAndUnclaimedEvents) {
  MemberFixture f("a");
  int received = 0;
  f.event_hook = [&](const Event&) {
    ++received;
    EXPECT_TRUE(f.mirror.find("b"));
  };
  f.member().route({.what = joined("b")});
  f.member().route({.what = events::Done{.request_id = 99}});
  f.member().route({.what = events::DirectMessage{.content = as_bytes("unknown")}});
  EXPECT_EQ(received, 3);
}

TEST(Member, PollIsDueAtOnceWhileEventsMayRemain) {
  MemberFixture f("a");
  f.engine().shard().poll(f.now(), {}, {});
  EXPECT_EQ(f.member().poll(1), f.now());
  EXPECT_EQ(f.member().poll(1000), Instant::max());
}

TEST(Member, RejoinsOnlyThroughReapedMembersThatHadFailed) {
  MemberFixture f("a"), failed("failed"), left("left");
  f.member().start_joins({});
  for (const auto& [peer, status] :
       {std::pair(&failed, MemberStatus::failed), std::pair(&left, MemberStatus::left)}) {
    for (events::Member event : {member_event("x", status, std::nullopt), reaped("x")}) {
      event.endpoint = peer->endpoint();
      f.member().route({.what = event});
    }
  }
  f.run_for(1min);
  EXPECT_TRUE(f.mirror.find("failed"));
  EXPECT_FALSE(f.mirror.find("left"));
}

TEST(Member, LeaveStopsAutoRejoin) {
  MemberFixture f("a");
  f.member().start_joins({.earlier = {{"gone", f.world.links().endpoint(sim::NodeId{9})}}});
  ASSERT_TRUE(f.run_until([&] { return f.logged("Partition check") == 1; }));
  f.member().leave({});
  f.run_for(1min);
  EXPECT_EQ(f.logged("Partition check"), 1U);
}

}  // namespace
}  // namespace starling::member
