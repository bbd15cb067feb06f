#include "tests/lib/c/cluster.h"

namespace starling::test {
namespace {

TEST_F(Cluster, FullTableReportsARefusalAndThenEvictsADepartedMember) {
  Program& a = start("a", 1, {{"members_max", "2"}});
  Program &b = start("b", 2), &c = start("c", 3);
  finish(b, join(b, 1));
  run(1000);
  join(c, 2);
  run(2000);
  EXPECT_EQ(names(a, STARLING_MEMBER_REFUSED), std::set<std::string>{"c"});
  finish(b, starling_leave(b.node));
  run(40'000);
  EXPECT_EQ(names(a, STARLING_MEMBER_REAP), std::set<std::string>{"b"});
  EXPECT_TRUE(names(a, STARLING_MEMBER_JOIN).contains("c"));
  EXPECT_EQ(starling_member_index_limit(a.node), 2u);
}

}  // namespace
}  // namespace starling::test
