#include "tests/lib/c/cluster.h"

namespace starling::test {
namespace {

TEST_F(Cluster, ExplainShowsRttAndASuspicion) {
  const Options swim{{"detect", "off"}, {"disable_coordinates", "false"}};
  Program &a = start("a", 1, swim), &b = start("b", 2, swim);
  join(b, 1);
  run(5000);
  EXPECT_TRUE(finish(a, starling_explain(a.node, "b")).pairs.contains("rtt_us"));
  EXPECT_EQ(finish(a, starling_explain(a.node, "c")).result, STARLING_ENOTFOUND);
  b.reached = false;
  run(3000);
  EXPECT_EQ(names(a, STARLING_MEMBER_SUSPECT), std::set<std::string>{"b"});
  auto known = finish(a, starling_explain(a.node, "b")).pairs;
  EXPECT_EQ(known["state"] + " by " + known["accusers"], "suspect by a");
}

TEST_F(Cluster, IsolationIsAnEventAndInTheList) {
  Program &a = start("a", 1), &b = start("b", 2);
  join(b, 1);
  run(5000);
  EXPECT_TRUE(finish(a, starling_incidents(a.node)).text.contains("\"open\":[]"));
  b.reached = false;
  run(15000);
  EXPECT_EQ(names(a, STARLING_INCIDENT_STARTED), std::set<std::string>{"isolated"});
  EXPECT_TRUE(finish(a, starling_incidents(a.node)).text.contains("a is isolated"));
}

TEST_F(Cluster, RestoredNodeRejoinsWithItsKeysAndAHigherIncarnation) {
  const Options encrypted{{"encrypt_key", first_key}};
  Program &a = start("a", 1, encrypted), &b = start("b", 2, encrypted);
  join(b, 1);
  run(2000);
  const std::string state = finish(b, starling_save_state(b.node)).text;
  finish(b, starling_leave(b.node));
  const Config again = config("b", 3, {{"encrypt_key", second_key}});
  ASSERT_EQ(starling_config_restore(again.get(), state.data(), state.size()), STARLING_OK);
  b.reached = false;
  start(3, again);
  run(10'000);
  auto known = finish(a, starling_explain(a.node, "b")).pairs;
  EXPECT_EQ(known["status"], "alive");
  EXPECT_GT(std::stoi(known["incarnation"]), 64);
}

TEST_F(Cluster, RestoredNodeReceivesExactlyTheEventsAfterItsSavedState) {
  Program &a = start("a", 1), &b = start("b", 2);
  join(b, 1);
  const auto send = [&](const char* name) {
    const std::string payload(5'000, 'x');
    finish(a, starling_broadcast(a.node, name, payload.data(), payload.size(), nullptr));
    run(1000);
  };
  send("read");
  finish(b, starling_leave(b.node));
  const std::string state = finish(b, starling_save_state(b.node)).text;
  b.reached = false;
  send("downtime");
  const Config again = config("b", 3, {});
  ASSERT_EQ(starling_config_restore(again.get(), state.data(), state.size()), STARLING_OK);
  const Program& restored = start(3, again);
  run(10'000);
  EXPECT_EQ(names(restored, STARLING_USER_EVENT), std::set<std::string>{"downtime"});
  EXPECT_TRUE(all(restored, STARLING_USER_EVENT_GAP).empty());
}

TEST_F(Cluster, SlowRestartsDoNotSkipAnEventFromJustAfterTheJoin) {
  Program &a = start("a", 1, with_streams), &b = start("b", 2, with_streams);
  finish(b, join(b, 1));
  std::string state = finish(b, starling_save_state(b.node)).text;
  broadcast(a, "early");
  run(1'000);
  for (const bool reached : {false, true}) {
    const Config again = config("b", 2, with_streams);
    ASSERT_EQ(starling_config_restore(again.get(), state.data(), state.size()), STARLING_OK);
    start(2, again, 400 * millisecond).reached = reached;
    run(reached ? 30'000 : 1'000);
    state = finish(b, starling_save_state(b.node)).text;
  }
  EXPECT_EQ(names(b, STARLING_USER_EVENT), std::set<std::string>{"early"});
}

}  // namespace
}  // namespace starling::test
