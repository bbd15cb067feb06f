#include "node/order/election.h"

#include "tests/node/order/order_cluster.h"

namespace starling::order {
namespace {

using Elections = OrderCluster;

TEST_F(Elections, StandbyTakesOverOnceTheLeaderIsReportedAsFailed) {
  add();
  Node &old = add_sequencer(), &standby = add_sequencer();
  crash(old);
  run(5s);
  EXPECT_EQ(standby.state(), SequencerState::standby);
  report(old, MemberStatus::failed);
  run(300ms);
  EXPECT_EQ(standby.state(), SequencerState::serving);
  old.journal->stalled = false;
  run(3s);
  EXPECT_EQ(old.state(), SequencerState::standby);
  EXPECT_EQ(standby.status().counters.elections, 1u);
}

TEST_F(Elections, IsolatedStandbyDoesNotTakeOver) {
  Node &a = add(), &leader = add_sequencer(), &standby = add_sequencer();
  standby.side = 1;
  report(leader, MemberStatus::failed, standby);
  run(3s);
  EXPECT_EQ(standby.state(), SequencerState::standby) << "no peer responds";
  report(a, MemberStatus::failed, standby);
  run(3s);
  EXPECT_EQ(standby.status().counters.elections, 0u) << "it sees a minority";
}

TEST_F(Elections, PartitionMovesTheLeaderToTheLargerSideOnce) {
  Node &a = add(), &old = add_sequencer(), &standby = add_sequencer();
  add().side = old.side = 1;
  add();
  for (Node& node : nodes) report(node, MemberStatus::failed);
  const auto outcome = a.total("a");
  run(10s);
  EXPECT_TRUE(outcome->ok());
  EXPECT_EQ(standby.state(), SequencerState::serving);
  EXPECT_EQ(old.status().counters.elections, 1u);
}

TEST_F(Elections, LiveLeaderIsReplacedOnlyIfMostMembersCannotReachIt) {
  Node &old = add_sequencer(), &standby = add_sequencer();
  for (int i = 0; i < 18; ++i) add();
  old.unreachable = {2, 3};
  run(1min);
  EXPECT_EQ(standby.status().counters.elections, 0u);
  for (std::uint16_t number = 2; number < 18; ++number) old.unreachable.insert(number);
  run(15s);
  EXPECT_EQ(standby.state(), SequencerState::serving);
  const auto outcome = nodes[2].total("a");
  run(1min);
  EXPECT_TRUE(outcome->ok());
  EXPECT_EQ(old.status().counters.elections, 1u);
}

TEST_F(Elections, OneOfTwoSimultaneousFileSequencersStepsDown) {
  Node &one = add(&separate), &other = add(&other_separate);
  run(5s);
  EXPECT_EQ((std::set{one.state(), other.state()}),
            (std::set{SequencerState::serving, SequencerState::standby}));
  EXPECT_EQ(one.status().counters.elections + other.status().counters.elections, 1u);
}

TEST_F(Elections, NewcomerYieldsToAFailedFileSequencerUntilItHasLeft) {
  Node &a = add(), &old = add(&separate);
  run(5s);
  crash(old);
  report(old, MemberStatus::failed);
  Node& newcomer = add(&other_separate);
  run(25s);
  EXPECT_EQ(newcomer.state(), SequencerState::standby);
  EXPECT_TRUE(newcomer.logged.contains("force-leave n1")) << newcomer.logged;
  report(old, MemberStatus::left);
  run(15s);
  const auto outcome = a.total("a");
  run(1s);
  EXPECT_TRUE(outcome->ok());
}

TEST_F(Elections, YoungerFileSequencerStepsDownWhenClustersMerge) {
  Node& older = add(&separate);
  run(3s);
  older.side = 1;
  Node& younger = add(&other_separate);
  run(3s);
  older.total("older");
  younger.total("younger");
  run(1s);
  older.side = 0;
  for (Node& node : nodes) report(node, MemberStatus::alive);
  run(3s);
  EXPECT_EQ(younger.state(), SequencerState::standby);
  younger.total("merged");
  run(2s);
  EXPECT_EQ(older.got.names, (Texts{"older", "merged"}));
  EXPECT_EQ(younger.got.names, (Texts{"younger", "gap", "merged"}));
}

}  // namespace
}  // namespace starling::order
