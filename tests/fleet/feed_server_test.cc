#include "fleet/feed_server.h"

#include "tests/fleet/fixture.h"

namespace starling::fleet {
namespace {

TEST_F(FleetTest, SubscriberListsAMemberOnlyWhileItHasTheTag) {
  EXPECT_EQ(status_at(1, 35), MemberStatus::none);
  set_tags(35, {{"svc.db", "5432"}});
  EXPECT_TRUE(within(2s, [&] { return status_at(1, 35) == MemberStatus::alive; }));
  set_tags(35, {});
  EXPECT_TRUE(within(2s, [&] { return status_at(1, 35) == MemberStatus::none; }));
  EXPECT_EQ(status_at(0, 35), MemberStatus::alive);
}

}  // namespace
}  // namespace starling::fleet
