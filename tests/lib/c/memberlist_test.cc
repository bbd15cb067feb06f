#include "tests/lib/c/cluster.h"

namespace starling::test {
namespace {

TEST_F(Cluster, MemberlistModeExchangesMetadataBroadcastsAndState) {
  const Options plain{{"protocol", "memberlist"}};
  const Config first = config("a", 1, plain);
  starling_config_set_meta(first.get(), "\xff\x01", 2);
  const auto admit = [](void*, const char* name, size_t, const starling_address*, const void*,
                        size_t) -> int { return name[0] != 'c'; };
  starling_config_set_admission(first.get(), admit, nullptr);
  Program &a = start(1, first), &b = start("b", 2, plain);
  finish(a, starling_set_local_state(a.node, "state", 5));
  EXPECT_EQ(finish(b, join(b, 1)).name, "");
  EXPECT_EQ(all(b, STARLING_MEMBER_JOIN).at(1).pairs["meta"], "\xff\x01");
  EXPECT_EQ(all(b, STARLING_PEER_STATE).at(0).text, "state");
  starling_queue_broadcast(b.node, "key", "old", 3);
  starling_queue_broadcast(b.node, "key", "new", 3);
  starling_set_meta(b.node, "meta", 4);
  join(start("c", 3, plain), 1);
  run(2000);
  EXPECT_EQ(all(a, STARLING_MESSAGE).at(0).text, "new");
  EXPECT_EQ(all(a, STARLING_MEMBER_UPDATE).at(0).text, "meta");
  EXPECT_FALSE(names(a, STARLING_MEMBER_JOIN).contains("c"));
  EXPECT_EQ(broadcast(a, "x"), STARLING_EUNSUPPORTED);
}

TEST_F(Cluster, MemberlistModeTellsIsolationFromOneFailure) {
  const Options plain{{"protocol", "memberlist"}};
  Program &a = start("a", 1, plain), &b = start("b", 2, plain), &c = start("c", 3, plain),
          &d = start("d", 4, plain);
  for (Program* each : {&b, &c, &d}) join(*each, 1);
  run(5000);
  d.reached = false;
  run(30'000);
  EXPECT_EQ(names(a, STARLING_INCIDENT_STARTED), std::set<std::string>{"host-down"});
  b.reached = c.reached = false;
  for (int step = 0; step < 600 && all(a, STARLING_MEMBER_FAILED).size() < 2; ++step) run(100);
  EXPECT_TRUE(names(a, STARLING_INCIDENT_STARTED).contains("isolated"));
}

}  // namespace
}  // namespace starling::test
