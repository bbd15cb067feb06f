#include "node/order/client.h"

#include "tests/node/order/order_cluster.h"

namespace starling::order {
namespace {

using SequencerClient = OrderCluster;

TEST_F(SequencerClient, LossyNetworkKeepsEachPublishersOrder) {
  Node &a = add(), &b = add(), &leader = add_sequencer();
  loss_percent = 20;
  std::map<char, Texts> sent, received;
  for (int i = 0; i < 200; ++i) {
    a.total(sent['a'].emplace_back("a" + std::to_string(i)));
    b.total(sent['b'].emplace_back("b" + std::to_string(i)));
    run(1ms);
  }
  run(3s);
  for (const std::string& name : leader.got.names) received[name[0]].push_back(name);
  EXPECT_EQ(received, sent);
  EXPECT_EQ(a.got.names, leader.got.names);
  EXPECT_EQ(b.status().counters.published, 200u);
}

TEST_F(SequencerClient, MebibyteEventIsSubmittedAndFetchedDespiteLoss) {
  Node &a = add(), &b = add();
  add_sequencer();
  loss_percent = 5;
  b.drops_broadcasts = true;
  std::string payload;
  for (int i = 0; payload.size() < 1u << 20; ++i) payload += std::to_string(i);
  const auto outcome =
      a.publish({.order = Order::total, .name = "big", .payload = as_bytes(payload)});
  run(1s);
  EXPECT_TRUE(outcome->ok());
  b.drops_broadcasts = false;
  run(3s);
  EXPECT_TRUE(a.got.payload == payload && b.got.payload == payload);
}

TEST_F(SequencerClient, TimeoutIsUncertainOnlyIfTheRequestWasSent) {
  Node &a = add(), &b = add(), &leader = add_sequencer();
  leader.journal->stalled = b.drops_messages = true;
  const auto sent = a.total("sent"), unsent = b.total("unsent");
  run(5100ms);
  EXPECT_EQ(sent->error,
            "timed out waiting for sequencer n2: it is unreachable, or its journal is unavailable");
  EXPECT_TRUE(sent->uncertain);
  EXPECT_TRUE(unsent->done && !unsent->ok() && !unsent->uncertain);
  leader.journal->stalled = b.drops_messages = false;
  run(1s);
  EXPECT_EQ(b.got.names, Texts{"sent"});
}

TEST_F(SequencerClient, ReconnectsAfterAnIdlePeriod) {
  Node& a = add();
  add_sequencer();
  for (const Duration idle : {1s, 6s, 11s, 1s}) {
    const auto outcome = a.total("a");
    run(20ms);
    EXPECT_TRUE(outcome->ok());
    run(idle);
  }
}

TEST_F(SequencerClient, EventThatWaitedForTheTagIsSentAfterALaterCommit) {
  Node &leader = add_sequencer(), &a = add();
  const std::string meta = std::exchange(leader.meta, "");
  report(leader, MemberStatus::left, a);
  const auto event = a.total("a"), commit = a.commit("me", Cursor{{GroupId::all, {1, 0}}});
  run(200ms);
  ASSERT_TRUE(commit->ok());
  const auto second = a.commit("me", Cursor{{GroupId::all, {1, 0}}});
  leader.journal->stalled = true;
  run(20ms);
  leader.meta = meta;
  report(leader, MemberStatus::alive);
  leader.journal->stalled = false;
  run(200ms);
  EXPECT_TRUE(event->ok() && second->ok());
}

}  // namespace
}  // namespace starling::order
