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

// One sequencer has all topics, and another takes those that begin with "bill".
struct NestedLists : OrderCluster {
  NestedLists() { run(5s); }
  void remove_owner() {
    crash(owner);
    report(owner, MemberStatus::left);
  }
  std::shared_ptr<TestOutcome> publish(Node& at) {
    const auto outcome = at.publish({.order = Order::total, .topic = "bills", .timeout = 20s});
    run(21s);
    return outcome;
  }
  Node &a = add(), &all = add_sequencer(), &owner = add(&separate, {.sequencer_topics = "bill"});
};

TEST_F(NestedLists, EventWaitsForItsOwnerToRestart) {
  remove_owner();
  const auto outcome = a.total("a", "bills");
  run(500ms);
  add(&other_separate, {.sequencer_topics = "bill"});
  run(5s);
  EXPECT_TRUE(outcome->ok()) << outcome->error;
  EXPECT_EQ(outcome->group, group_of("bill"));
}

TEST_F(NestedLists, EventsWaitInOrderForAnOwnerThatLeftLongAgo) {
  remove_owner();
  run(15s);
  std::vector<std::shared_ptr<TestOutcome>> outcomes;
  for (int i = 0; i < 400; ++i, run(25ms)) {
    outcomes.push_back(
        a.publish({.order = Order::total, .topic = "bills", .timeout = 20s, .fallback = true}));
    if (i == 200) add(&other_separate, {.sequencer_topics = "bill"});
  }
  run(5s);
  for (std::size_t i = 0; i < outcomes.size(); ++i) {
    ASSERT_TRUE(outcomes[i]->ok()) << i << outcomes[i]->error;
    EXPECT_EQ(outcomes[i]->group, group_of("bill"));
    EXPECT_EQ(outcomes[i]->position.counter, outcomes[0]->position.counter + i);
  }
}

TEST_F(NestedLists, RetriesOfAWaitingEventLeaveOtherTopicsInOrder) {
  remove_owner();
  run(15s);
  a.publish({.order = Order::total, .topic = "bills", .timeout = 20s});
  std::vector<std::shared_ptr<TestOutcome>> outcomes;
  for (int i = 0; i < 10'000; ++i, run(1ms)) outcomes.push_back(a.total("a", "other"));
  run(1s);
  for (std::size_t i = 0; i < outcomes.size(); ++i) {
    ASSERT_TRUE(outcomes[i]->ok()) << i << outcomes[i]->error;
    ASSERT_EQ(outcomes[i]->position.counter, outcomes[0]->position.counter + i) << i;
  }
}

TEST_F(NestedLists, ReleaseNeedsOnlyTheShorterPrefixAndAppliesAtOnce) {
  crash(owner);
  const auto released = a.commit("prefix:bill", std::nullopt);
  run(500ms);
  EXPECT_TRUE(released->ok()) << released->error;
  report(owner, MemberStatus::left);
  const auto outcome = a.total("a", "bills");
  run(1s);
  EXPECT_TRUE(outcome->ok()) << outcome->error;
}

TEST_F(NestedLists, WaitingEventIsSequencedAfterARelease) {
  remove_owner();
  const auto outcome = a.publish({.order = Order::total, .topic = "bills", .timeout = 1h});
  run(10s);
  a.commit("prefix:bill", std::nullopt);
  run(4s);
  EXPECT_TRUE(outcome->ok()) << outcome->error;
}

TEST_F(NestedLists, DeletionFailsWhileAJournalRestarts) {
  crash(all);
  report(all, MemberStatus::left);
  for (const char* const name : {"prefix:bill", "consumer"}) {
    const auto deleted = a.commit(name, std::nullopt);
    run(10s);
    EXPECT_TRUE(deleted->error.contains("timed out")) << name << deleted->error;
  }
}

TEST_F(NestedLists, ShorterPrefixDoesNotTakeTheTopicBeforeTheStandby) {
  add(&other_separate, {.sequencer_topics = "bill"});
  run(5s);
  crash(owner);
  run(15s);
  remove_owner();
  const auto outcome = publish(a);
  EXPECT_TRUE(outcome->ok()) << outcome->error;
  EXPECT_EQ(outcome->group, group_of("bill"));
}

TEST_F(NestedLists, JournalRemembersTheOwnerThatAllMembersHaveForgottenUntilItIsReleased) {
  for (Node& node : nodes) crash(node);
  run(5s);
  shared.holder = {};
  Node &publisher = add(), &restarted = add_sequencer();
  run(5s);
  ASSERT_EQ(restarted.state(), SequencerState::serving);
  const auto refused = publish(publisher);
  EXPECT_TRUE(refused->error.contains("-delete-consumer prefix:bill'")) << refused->error;
  EXPECT_EQ(restarted.status().named_consumers.at(0).name, "prefix:bill");
  publisher.commit("prefix:bill", std::nullopt);
  run(1s);
  EXPECT_TRUE(publish(publisher)->ok());
}

TEST_F(NestedLists, ConsumerCannotHaveTheNameOfAReservation) {
  EXPECT_FALSE(a.ordering->subscribe(a.now(), {.name = "prefix:t"}));
  EXPECT_FALSE(a.ordering->commit(a.now(), "prefix:t", Cursor{}, nullptr, 0));
}

TEST_F(Elections, FileStandbyReservesThePrefixOfASequencerThatLeftBeforeItsTakeover) {
  Node &a = add(), &old = add(&separate), &owner = add(&shared, {.sequencer_topics = "bill"});
  run(5s);
  Node& standby = add(&other_separate);
  run(5s);
  for (Node* const gone : {&old, &owner}) {
    crash(*gone);
    report(*gone, MemberStatus::left);
  }
  run(15s);
  ASSERT_EQ(standby.state(), SequencerState::serving);
  const auto refused = a.publish({.order = Order::total, .topic = "bills", .timeout = 2s});
  run(3s);
  EXPECT_TRUE(refused->error.contains("reserved")) << refused->error;
}

TEST_F(Elections, ReportOfAFailedSequencerReservesNothing) {
  add();
  Node& sequencer = add(&separate);
  run(600ms);
  const std::vector<Directory::Failed> forged{{.name = "x", .topics = "bill"}};
  ReplyTo peer{.at = {}, .proven = true};
  peer.at.port = 1;
  sequencer.ordering->on_direct_message(
      time, peer, as_bytes(encode_fitting(FailedResponse{}, forged, direct_message_bytes_max)));
  run(5s);
  ASSERT_EQ(sequencer.status().groups.size(), 2U);
  EXPECT_EQ(sequencer.state(), SequencerState::serving);
  EXPECT_TRUE(sequencer.status().named_consumers.empty());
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
