#include "node/order/subscriber.h"

#include "node/order/archive.h"
#include "tests/node/order/order_cluster.h"

namespace starling::order {
namespace {

class Subscribing : public OrderCluster {
 protected:
  // Sequences each event in a record of its own.
  void fill(Node& node, int count, std::string_view topic) {
    for (int i = 0; i < count; ++i) {
      node.total(std::string(topic) + std::to_string(i), topic);
      run(20ms);
    }
  }
  const OrderOptions small{.retention_bytes = 1, .journal_retention_bytes = 4'000};
};

TEST_F(Subscribing, ResumesExactlyAfterEachEventOfABatchOnAnyMember) {
  Node& a = add();
  add_sequencer();
  const Texts names{"a", "b", "c", "d"};
  for (const std::string& name : names) a.total(name);
  run(1s);
  for (Node* const node : {&a, &add()}) {
    for (std::ptrdiff_t i = 0; i < 4; ++i) {
      const Position position = a.got.all.at(static_cast<std::size_t>(i)).position;
      TestReader& reader = node->subscribe({.after = Cursor{{GroupId::all, position}}});
      run(300ms);
      EXPECT_EQ(reader.names, Texts(names.begin() + i + 1, names.end()));
      EXPECT_EQ(reader.consumer->lag(), 0u);
    }
  }
  EXPECT_EQ(a.status().counters.fetches, 0u);
}

TEST_F(Subscribing, NewMemberStartsWithTheNextEventOrTheOldest) {
  Node& leader = add_sequencer();
  fill(leader, 1, "old");
  run(1s);
  Node& late = add();
  TestReader &next = late.subscribe({}), &oldest = late.subscribe({.oldest = true});
  late.drops_broadcasts = true;
  fill(leader, 1, "new");
  late.drops_broadcasts = false;
  run(2s);
  EXPECT_EQ(next.names, Texts{"new0"});
  EXPECT_EQ(oldest.names, (Texts{"old0", "new0"}));
}

TEST_F(Subscribing, RetentionYieldsAGapOnlyForTopicsThatLostEvents) {
  Node& leader = add_sequencer(small);
  fill(leader, 1, "quiet");
  const Cursor cursor{{GroupId::all, leader.got.all.at(0).position}};
  fill(leader, 10, "busy");
  TestReader& busy = leader.subscribe({.topic = "busy", .after = cursor});
  TestReader& quiet = leader.subscribe({.topic = "quiet", .after = cursor});
  run(1s);
  ASSERT_EQ(busy.names, (Texts{"gap", "busy7", "busy8", "busy9"}));
  EXPECT_EQ(busy.all[0].missed, 7u);
  EXPECT_EQ(quiet.names, Texts{});
  EXPECT_EQ(quiet.consumer->cursor(), busy.consumer->cursor());
}

TEST_F(Subscribing, CommitSurvivesRetentionAndAFailover) {
  Node &a = add(), &old = add_sequencer(small), &standby = add_sequencer(small);
  fill(a, 1, "t");
  const Position position = a.got.all.at(0).position;
  const auto commit = a.commit("me", Cursor{{GroupId::all, position}});
  fill(a, 10, "u");
  EXPECT_TRUE(commit->ok());
  crash(old);
  report(old, MemberStatus::failed);
  run(1s);
  TestReader& reader = a.subscribe({.name = "me"});
  run(1s);
  ASSERT_EQ(reader.names.at(0), "gap");
  EXPECT_EQ(reader.all[0].after, position);
  EXPECT_EQ(standby.status().named_consumers.at(0).lag, 10u);
  a.commit("me", std::nullopt);
  run(1s);
  EXPECT_TRUE(standby.status().named_consumers.empty());
}

TEST_F(Subscribing, CommittedPositionReplacesTheStart) {
  Node &a = add(), &leader = add_sequencer();
  fill(a, 3, "t");
  a.commit("me", Cursor{{GroupId::all, a.got.all.at(1).position}});
  run(1s);
  TestReader &known = leader.subscribe({.oldest = true, .name = "me"}),
             &fresh = a.subscribe({.name = "new"});
  fill(a, 1, "u");
  run(1s);
  EXPECT_EQ(known.names, (Texts{"t2", "u0"}));
  EXPECT_EQ(fresh.names, Texts{"u0"});
}

TEST_F(Subscribing, NamedConsumerWithoutACommitResumesAtItsStartAfterAFailover) {
  Node &a = add(), &old = add_sequencer(), &standby = add_sequencer();
  fill(a, 2, "t");
  a.subscribe({.name = "next"});
  a.subscribe({.oldest = true, .name = "oldest"});
  a.subscribe({.after = Cursor{{GroupId::all, a.got.all.at(0).position}}, .name = "after"});
  run(1s);
  Node& late = add();
  late.subscribe({.name = "late"});
  run(1s);
  a.readers.clear();
  late.readers.clear();
  fill(a, 1, "u");
  crash(old);
  report(old, MemberStatus::failed);
  run(1s);
  const std::map<std::string, Texts> expected{
      {"next", {"u0"}}, {"late", {"u0"}}, {"after", {"t1", "u0"}}, {"oldest", {"t0", "t1", "u0"}}};
  for (const auto& [name, events] : expected) {
    TestReader& reader = standby.subscribe({.name = name});
    run(1s);
    EXPECT_EQ(reader.names, events) << name;
  }
}

TEST_F(Subscribing, NamedConsumerKeepsItsStartWhenTheAppendIsRetried) {
  Node &a = add(), &leader = add_sequencer();
  leader.journal->fails_after_write = true;
  TestReader& first = a.subscribe({.name = "me"});
  fill(a, 2, "t");
  run(2s);
  TestReader& second = a.subscribe({.name = "me"});
  run(1s);
  EXPECT_EQ(first.names, (Texts{"t0", "t1"}));
  EXPECT_EQ(second.names, first.names);
}

TEST_F(Subscribing, NamedConsumerOfTheOldestEventGetsAGapOnlyForLaterLosses) {
  Node& leader = add_sequencer(small);
  fill(leader, 10, "t");
  TestReader& first = leader.subscribe({.oldest = true, .name = "me"});
  run(1s);
  EXPECT_EQ(first.names, (Texts{"t8", "t9"}));
  fill(leader, 10, "u");
  TestReader& second = leader.subscribe({.oldest = true, .name = "me"});
  run(1s);
  EXPECT_EQ(second.names, (Texts{"gap", "u7", "u8", "u9"}));
}

TEST_F(Subscribing, NamedConsumerGetsNoProgressUntilEveryGroupHasStoredItsStart) {
  Node& a = add_sequencer();
  add(&(separate = {}), {.sequencer_topics = "bill"});
  run(1s);
  separate.full = true;
  const auto consumer = a.ordering->subscribe(a.now(), {.topic = "bill", .name = "me"}).value();
  EXPECT_EQ(consumer->next(), nullptr);
  run(2s);
  EXPECT_EQ(consumer->next(), nullptr) << "no group has the name, so it registers now";
  run(2s);
  EXPECT_EQ(consumer->next(), nullptr);
  separate.full = false;
  run(1s);
  const Delivery* const delivery = consumer->next();
  ASSERT_NE(delivery, nullptr);
  EXPECT_EQ(delivery->kind, Delivery::Kind::progress);
}

TEST_F(Subscribing, NamedConsumerReadsAGroupThatBeganWhileItWasAway) {
  Node& a = add_sequencer();
  a.subscribe({.name = "me"});
  run(1s);
  a.readers.clear();
  add(&(separate = {}), {.sequencer_topics = "bill"});
  run(1s);
  fill(a, 2, "bill");
  TestReader &resumed = a.subscribe({.name = "me"}), &fresh = a.subscribe({.name = "new"});
  run(2s);
  EXPECT_EQ(resumed.names, (Texts{"bill0", "bill1"}));
  fill(a, 1, "t");
  EXPECT_EQ(fresh.names, Texts{"t0"});
}

TEST_F(Subscribing, NameMissesNoEventWhileTheOnlyGroupThatStoresItRestarts) {
  Node &a = add(), &bills = add(&(separate = {}), {.sequencer_topics = "bill"});
  run(1s);
  a.subscribe({.name = "me"});
  run(1s);
  a.readers.clear();
  add_sequencer();
  run(1s);
  fill(a, 2, "t");
  crash(bills);
  report(bills, MemberStatus::left);
  TestReader& resumed = a.subscribe({.name = "me"});
  run(7s);
  EXPECT_TRUE(a.logged.contains("may know it: name=\"me\" topics=\"bill\"")) << a.logged;
  a.ordering->skip("t");
  run(2s);
  bills.side = a.side;
  bills.journal->stalled = false;
  report(bills, MemberStatus::alive);
  run(5s);
  EXPECT_EQ(resumed.names, (Texts{"t0", "t1"}));
}

TEST_F(Subscribing, NewNameStartsAtTheNextEventAfterAGroupIsSkipped) {
  Node &a = add_sequencer(), &bills = add(&(separate = {}), {.sequencer_topics = "bill"});
  run(1s);
  fill(a, 1, "old");
  crash(bills);
  TestReader& skipped = a.subscribe({.name = "skipped"});
  run(1s);
  EXPECT_TRUE(a.ordering->skip("bill"));
  run(2s);
  report(bills, MemberStatus::left);
  EXPECT_TRUE(a.ordering->skip("bill"));
  TestReader& later = a.subscribe({.name = "later"});
  run(2s);
  fill(a, 1, "t");
  EXPECT_EQ(skipped.names, (Texts{"gap", "t0"}));
  EXPECT_EQ(later.names, Texts{"t0"});
}

TEST_F(Subscribing, NewNameAboveTheLimitWaitsUntilAnotherIsDeleted) {
  Node &a = add(), &leader = add_sequencer();
  for (std::size_t i = 0; i < Archive::consumers_max; ++i) {
    a.commit(std::to_string(i), Cursor{{GroupId::all, {}}});
  }
  run(1s);
  TestReader &known = a.subscribe({.name = "1"}), &fresh = a.subscribe({.name = "new"});
  fill(a, 1, "t");
  const std::uint64_t appends = leader.status().counters.appends;
  run(3s);
  EXPECT_EQ(known.names, Texts{"t0"});
  EXPECT_EQ(fresh.names, Texts{});
  EXPECT_EQ(a.status().waiting, 1u);
  EXPECT_TRUE(a.logged.contains("too many named consumers"));
  EXPECT_EQ(leader.status().counters.appends, appends);
  a.commit("0", std::nullopt);
  run(2s);
  EXPECT_EQ(fresh.names, Texts{"t0"});
}

TEST_F(Subscribing, CursorCoversEveryGroup) {
  MemoryStore& billing = separate = {};
  Node &a = add(), &all = add_sequencer(), &bills = add(&billing, {.sequencer_topics = "bill"});
  run(1s);
  TestReader& reader = a.subscribe({});
  fill(a, 1, "bill");
  fill(a, 1, "web");
  const Cursor cursor = reader.consumer->cursor();
  EXPECT_FALSE(reader.consumer->cursor_is_id());
  fill(a, 1, "bills");
  fill(a, 1, "www");
  TestReader& resumed = add().subscribe({.after = cursor});
  run(1s);
  EXPECT_EQ(std::multiset(resumed.names.begin(), resumed.names.end()),
            (std::multiset<std::string>{"bills0", "www0"}));
  EXPECT_EQ(all.status().counters.sequenced, 2u);
  EXPECT_EQ(bills.status().counters.sequenced, 2u);
}

TEST_F(Subscribing, MemberWaitsAtAHoleUntilItIsSkipped) {
  Node &a = add(), &leader = add_sequencer();
  EXPECT_FALSE(a.ordering->skip("t"));
  a.drops_broadcasts = a.drops_messages = true;
  fill(leader, 1, "lost");
  a.drops_broadcasts = false;
  fill(leader, 1, "t");
  EXPECT_EQ(a.status().waiting, 1u);
  EXPECT_EQ(a.got.names, Texts{});
  EXPECT_TRUE(a.ordering->skip("t"));
  run(10ms);
  EXPECT_EQ(a.got.names, (Texts{"gap", "t0"}));
}

TEST_F(Subscribing, StepOfTheLeadersClockDoesNotDelayTheStart) {
  Node& leader = add_sequencer();
  Node& late = add();
  late.holds.insert(leader.number);
  TestReader& reader = late.subscribe({});
  fill(leader, 2, "t");
  leader.clock_error = 1h;
  late.holds.clear();
  run(2s);
  EXPECT_EQ(reader.names, (Texts{"t0", "t1"}));
}

TEST_F(Subscribing, SerfCopiesOfSequencedEventsAreSentAndNotDelivered) {
  Node& leader = add_sequencer();
  Node& other = add();
  other.holds.insert(leader.number);
  fill(leader, 2, "t");
  const auto is_copy = [](const Broadcast& event) {
    return stamp_kind(as_bytes(event.stamp)) == StampKind::serf_copy;
  };
  EXPECT_EQ(std::ranges::count_if(other.inbox[leader.number], is_copy), 2);
  EXPECT_EQ(leader.got.names, (Texts{"t0", "t1"}));
}

TEST_F(Subscribing, StartIncludesMissedEventsAfterAStepOfTheLeadersClock) {
  Node& leader = add_sequencer();
  fill(leader, 1, "old");
  run(1s);
  Node& late = add();
  late.drops_broadcasts = true;
  TestReader& reader = late.subscribe({});
  run(1s);
  fill(leader, 2, "t");
  leader.clock_error = 1h;
  late.drops_broadcasts = false;
  run(2s);
  EXPECT_EQ(reader.names, (Texts{"t0", "t1"}));
}

TEST_F(Subscribing, CursorKeepsAnUnknownGroupUntilItIsSkipped) {
  Node& a = add();
  add_sequencer();
  run(11s);
  const GroupId retired = group_of("a/");
  TestReader& reader = a.subscribe({.after = Cursor{{retired, {.epoch = 5, .counter = 1}}}});
  fill(a, 1, "a/x");
  run(30s);
  EXPECT_EQ(reader.names, Texts{"a/x0"});
  EXPECT_TRUE(reader.consumer->cursor().contains(retired));
  EXPECT_EQ(a.status().waiting, 1u);
  EXPECT_TRUE(a.ordering->skip("a/x"));
  run(1s);
  EXPECT_EQ(reader.names, (Texts{"a/x0", "gap"}));
  EXPECT_EQ(a.status().waiting, 0u);
  EXPECT_FALSE(reader.consumer->cursor().contains(retired));
}

TEST_F(Subscribing, LaterLeadersKnowWhichTopicsHaveLostEvents) {
  Node &a = add(nullptr, small), *leader = &add_sequencer(small);
  fill(a, 1, "quiet");
  const Cursor cursor{{GroupId::all, a.got.all.at(0).position}};
  fill(a, 1, "rare");
  for (int failovers = 0; failovers < 3; ++failovers) {
    fill(a, 10, "busy");
    Node& old = *std::exchange(leader, &add_sequencer(small));
    crash(old);
    report(old, MemberStatus::failed);
    run(1s);
    TestReader& rare = a.subscribe({.topic = "rare", .after = cursor});
    TestReader& quiet = a.subscribe({.topic = "quiet", .after = cursor});
    run(1s);
    EXPECT_EQ(rare.names, Texts{"gap"});
    EXPECT_EQ(quiet.names, Texts{});
    EXPECT_EQ(quiet.consumer->lag(), 0u);
  }
}

TEST_F(Subscribing, SequencedEventThatThePolicyNowDeniesIsAGap) {
  Node& a = add(nullptr, {.authorize = [](const Authorization&, Delivery& event) {
                  return event.name == "b" ? "denied" : "";
                }});
  Node& leader = add_sequencer();
  TestReader &reader = a.subscribe({.topic = "t"}), &other = a.subscribe({.topic = "u"});
  for (const char* name : {"a", "b", "c"}) leader.total(name);
  run(1s);
  EXPECT_EQ(reader.names, (Texts{"a", "gap", "c"}));
  EXPECT_EQ(other.names, Texts{});
}

TEST_F(Subscribing, BatchBeyondTheLimitOfTopicListsIsAGap) {
  Node& a = add();
  Buffer heartbeat;
  append_encoded(heartbeat, batch_header_bytes, [](Writer& out) { put_batch_header({}, out); });
  for (int list = 0; list < 256; ++list) {
    const std::string topics = std::to_string(list);
    // An advertised list keeps its place.
    const std::string meta = sequencer_meta(topics, 0);
    a.ordering->on_member(
        time, {.status = MemberStatus::failed, .number = 9, .name = topics, .meta = as_bytes(meta)},
        false);
    BatchStamp stamp{.leader = "other", .topics = topics};
    const Token token = TokenKeys().make(TokenKeys::Purpose::broadcast, stamp, heartbeat);
    stamp.key = token.key;
    stamp.token = token.view();
    a.ordering->on_event(time, {.payload = heartbeat, .stamp = as_bytes(encode_fields(stamp))});
  }
  TestReader &reader = a.subscribe({.topic = "t", .total_only = true}),
             &other = a.subscribe({.topic = "u"});
  fill(add_sequencer(), 1, "t");
  run(3s);
  EXPECT_EQ(reader.names, Texts{"gap"});
  EXPECT_EQ(other.names, Texts{});
}

TEST_F(Subscribing, ConsumerThatResumesWithoutALocalPositionGetsAGapIfItsTopicHadFifoEvents) {
  Node& a = add_sequencer();
  const Cursor cursor = a.subscribe({}).consumer->cursor();
  a.publish({.topic = "t", .name = "missed"});
  a.ordering->on_gap(time, {.count = 1, .sender = 9});
  run(1s);
  for (const Subscription& subscription :
       {Subscription{.topic = "t", .after = cursor}, {.topic = "t", .name = "me"}}) {
    TestReader& reader = a.subscribe(subscription);
    run(1s);
    EXPECT_EQ(reader.names, Texts{"gap"});
    EXPECT_EQ(a.subscribe({.topic = "t", .after = reader.consumer->cursor()}).names, Texts{});
  }
  EXPECT_EQ(a.subscribe({.topic = "u", .after = cursor}).names, Texts{});
  EXPECT_EQ(a.subscribe({.topic = "t", .after = cursor, .total_only = true}).names, Texts{});
}

TEST_F(Subscribing, ConsumerThatResumesAtANewMemberGetsAGapForEarlierFifoEvents) {
  Node* old = &add();
  const Cursor cursor = old->subscribe({}).consumer->cursor();
  for (int topic = 0; topic < 200; ++topic)
    old->publish({.topic = std::to_string(topic), .name = "missed"});
  run(1s);
  for (int generation = 0; generation < 2; ++generation) {
    Node& fresh = add();
    TestReader& early = fresh.subscribe({.topic = "7", .after = cursor});
    TestReader& unrelated = fresh.subscribe({.topic = old->name, .after = cursor});
    run(100ms);
    old->publish({.topic = old->name, .name = "new"});
    run(10s);
    EXPECT_EQ(early.names, Texts{"gap"});
    EXPECT_EQ(unrelated.names, Texts{"new"});
    for (int topic = 0; topic < 200; ++topic)
      ASSERT_EQ(fresh.subscribe({.topic = std::to_string(topic), .after = cursor}).names,
                Texts{"gap"});
    EXPECT_EQ(fresh.subscribe({.topic = "7"}).names, Texts{});
    crash(*std::exchange(old, &fresh));
  }
}

TEST_F(Subscribing, LargeResponseWaitsForTheHostAndIsDeliveredWithoutACopy) {
  const std::string text(1 << 20, 'x');
  add_sequencer().publish({.order = Order::total, .name = "e", .payload = as_bytes(text)});
  run(1s);
  Node& a = add();
  a.is_busy = true;
  TestReader &ended = a.subscribe({.oldest = true}), &reader = a.subscribe({.oldest = true});
  run(2s);
  // The first responses have only the empty batch that begins the epoch.
  a.is_busy = false;
  run(1ms);
  a.is_busy = true;
  run(1s);
  EXPECT_EQ(a.status().waiting, 2u);
  ended.consumer.reset();
  a.is_busy = false;
  run(1ms);
  ASSERT_EQ(reader.names, Texts{"e"});
  EXPECT_TRUE(reader.payload == text && reader.all[0].payload_owner != nullptr);
}

TEST_F(Subscribing, EventsBehindAPostponedEntryAreNeitherPassedNorTrimmed) {
  Node &a = add(nullptr, {.retention_bytes = 1}), &leader = add_sequencer();
  a.is_busy = true;
  leader.total("1");
  run(100ms);
  for (const char* name : {"2", "3"}) leader.publish({.name = name});
  run(100ms);
  EXPECT_EQ(a.ordering->passed(), 0u);
  a.is_busy = false;
  run(1ms);
  EXPECT_EQ(a.got.names, (Texts{"1", "2", "3"}));
  EXPECT_EQ(a.ordering->passed(), 2u);
}

TEST_F(Subscribing, FullHoldbackQueueWaitsForTheHost) {
  Node &a = add(), &b = add();
  Node& c = add(nullptr, {.authorize = [](auto&, auto&) { return ""; }, .retention_bytes = 1});
  run(5s);
  c.is_busy = true;
  a.publish({.order = Order::time, .name = "time"});
  for (Node* const sender : {&b, &a, &b}) {
    sender->publish({.order = Order::causal, .name = sender->name});
    run(10ms);
  }
  EXPECT_EQ(c.got.names, Texts{"n1"});
  c.is_busy = false;
  run(1ms);
  EXPECT_EQ(c.got.names, (Texts{"n1", "time", "n0", "n1"}));
}

TEST_F(Subscribing, WaitForAPostponedCauseDoesNotExpire) {
  Node &a = add(), &b = add();
  Node& c = add(nullptr, {.authorize = [](auto&, auto&) { return ""; }, .gap_time = 100ms});
  run(5s);
  c.is_busy = true;
  for (Node* const sender : {&a, &b, &a}) {
    sender->publish({.order = Order::causal, .name = sender->name});
    run(200ms);
  }
  EXPECT_EQ(c.got.names, Texts{"n0"});
  c.is_busy = false;
  run(1ms);
  EXPECT_EQ(c.got.names, (Texts{"n0", "n1", "n0"}));
}

}  // namespace
}  // namespace starling::order
