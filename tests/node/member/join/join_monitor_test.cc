#include "node/member/join/join_monitor.h"

#include "tests/node/member/fixture.h"

namespace starling::member {
namespace {

bool reaches_join_state(MemberFixture& f, JoinState state) {
  return f.run_until([&] { return f.member().join_monitor().state() == state; });
}

TEST(JoinMonitor, JoiningItselfIsNoEvidenceButAPeerIs) {
  MemberFixture a("a"), b("b");
  ASSERT_EQ(a.join(a), "");
  EXPECT_TRUE(a.run_until([&] { return a.member().join_monitor().reached_only_self(); }));
  ASSERT_EQ(b.join(a), "");
  EXPECT_TRUE(reaches_join_state(a, JoinState::joined));
  EXPECT_TRUE(reaches_join_state(b, JoinState::joined));
}

TEST(JoinMonitor, NameHeldElsewhereIsLoggedOnce) {
  const MemberOptions no_votes{.resolve_name_conflicts = false};
  MemberFixture seed("seed"), holder("x", {}, no_votes), late("x", {}, no_votes);
  ASSERT_EQ(holder.join(seed), "");
  ASSERT_EQ(late.join(seed), "");
  EXPECT_TRUE(reaches_join_state(late, JoinState::refused));
  late.run_for(1min);
  EXPECT_EQ(late.logged("Join not acknowledged: a peer lists this name"), 1U);
}

}  // namespace
}  // namespace starling::member
