#include "tests/lib/c/cluster.h"

namespace starling::test {
namespace {

TEST_F(Cluster, SnapshotHasSortedMembersWithTagsAndIndexes) {
  Program& b = start("b", 1);
  Program& a = start("a", 2, {{"tags", "role=web=1"}});
  join(a, 1);
  run(1000);
  starling_member* members = nullptr;
  ASSERT_EQ(starling_members(b.node, &members), 2);
  EXPECT_STREQ(members[0].name, "a");
  EXPECT_STREQ(starling_find(members[0].tags, members[0].tag_count, "role"), "web=1");
  starling_member_info info;
  starling_get_member(b.node, members[0].member_index, &info);
  EXPECT_EQ(info.address.port, 2);
  starling_free(members);
  broadcast(a, "deploy");
  run(1000);
  EXPECT_EQ(all(b, STARLING_USER_EVENT).at(0).sender, "a");
}

}  // namespace
}  // namespace starling::test
