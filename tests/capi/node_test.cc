#include "tests/capi/cluster.h"

namespace starling::test {
namespace {

TEST_F(Cluster, LeaveWaitsForEventsAndCompletesEachRequest) {
  Program &a = start("a", 1), &b = start("b", 2);
  join(b, 1);
  run(1000);
  ASSERT_GT(broadcast(b, "last", std::string(1u << 20, 'x')), 0);
  const starling_request first = starling_leave(b.node), second = starling_leave(b.node);
  EXPECT_EQ(broadcast(b, "late"), STARLING_ESTOPPED);
  EXPECT_EQ(finish(b, second).result, STARLING_OK);
  EXPECT_EQ(finish(b, first).result, STARLING_OK);
  EXPECT_EQ(names(a, STARLING_USER_EVENT), std::set<std::string>{"last"});
}

TEST_F(Cluster, RetryJoinFindsASeedThatStartsLater) {
  Program& b = start("b", 2, {{"retry_join", "10.0.0.1:1"}, {"retry_interval", "1s"}});
  run(5000);
  EXPECT_FALSE(all(b, STARLING_LOG).empty());
  start("a", 1);
  run(5000);
  EXPECT_TRUE(names(b, STARLING_MEMBER_JOIN).contains("a"));
}

TEST_F(Cluster, NewcomerLosesATakenNameAndStops) {
  Program& owner = start("a", 1);
  join(start("b", 2), 1);
  join(start("c", 3), 1);
  run(3000);
  Program& newcomer = start("a", 4);
  join(newcomer, 2);
  run(15'000);
  EXPECT_EQ(all(newcomer, STARLING_NAME_CONFLICT).at(0).address.port, 1);
  EXPECT_EQ(all(newcomer, STARLING_NAME_LOST).size(), 1u);
  EXPECT_EQ(join(newcomer, 2), STARLING_ESTOPPED);
  EXPECT_TRUE(all(owner, STARLING_NAME_LOST).empty());
}

}  // namespace
}  // namespace starling::test
