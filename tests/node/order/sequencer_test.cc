#include "node/order/sequencer.h"

#include "node/member/base/address_text.h"
#include "tests/node/order/order_cluster.h"

namespace starling::order {
namespace {

using Sequencing = OrderCluster;

TEST_F(Sequencing, EventIsNeitherAckedNorDeliveredBeforeItIsDurable) {
  Node &a = add(), &leader = add_sequencer();
  shared.full = true;
  const auto outcome = a.total("a");
  run(1s);
  EXPECT_FALSE(outcome->done);
  EXPECT_EQ(leader.got.names, Texts{});
  EXPECT_EQ(leader.status().sequencer_detail, "disk full");
  shared.full = false;
  run(1s);
  EXPECT_TRUE(outcome->ok());
  EXPECT_EQ(a.got.names, Texts{"a"});
  EXPECT_EQ(leader.state(), SequencerState::serving);
}

TEST_F(Sequencing, FullJournalServesItsReadersEvenBehindWaitingWrites) {
  Node& a = add();
  add_sequencer();
  a.subscribe({.topic = "t", .name = "named"});
  run(1s);
  a.total("stored");
  run(1s);
  shared.full = true;
  const Buffer large(1u << 20);
  for (int i = 0; i < 3; ++i) a.publish({.order = Order::total, .name = "large", .payload = large});
  run(1s);
  Node& late = add();
  const TestReader& oldest = late.subscribe({.topic = "t", .oldest = true});
  const TestReader& named = late.subscribe({.topic = "t", .name = "named"});
  const auto refused = late.total("refused");
  run(3s);
  EXPECT_EQ(oldest.names, Texts{"stored"});
  EXPECT_EQ(named.names, Texts{"stored"});
  EXPECT_TRUE(refused->error.contains("the journal is full")) << refused->error;
}

TEST_F(Sequencing, AppendThatFailsAfterItsWriteIsDeliveredOnce) {
  Node &a = add(), &leader = add_sequencer();
  leader.journal->fails_after_write = true;
  const auto first = a.total("a"), second = a.total("b");
  run(2s);
  EXPECT_TRUE(first->ok() && second->ok());
  EXPECT_EQ(second->position.counter, 2u);
  EXPECT_EQ(a.got.names, (Texts{"a", "b"}));
}

TEST_F(Sequencing, BusySequencerDelaysItsPublishersBeyondTheirTimeout) {
  Node &a = add(), &leader = add_sequencer();
  leader.is_held_back = true;
  const Buffer large(1u << 20);
  for (int i = 0; i < 3; ++i) a.publish({.order = Order::total, .name = "large", .payload = large});
  run(1s);
  const auto outcome = a.total("small");
  run(12s);
  EXPECT_FALSE(outcome->done) << outcome->error;
  EXPECT_TRUE(leader.logged.contains("Sequencer is delaying requests"));
  leader.is_held_back = false;
  run(100ms);
  EXPECT_TRUE(outcome->ok());
}

TEST_F(Sequencing, SlowPathEndsOnlyAFixedTimeoutAndDoesNotBlameTheSequencer) {
  Node& a = add();
  add_sequencer();
  latency = 200ms;
  const Buffer large(1u << 20);
  const auto patient =
      a.publish({.order = Order::total, .name = "a", .payload = large, .timeout = 2s});
  const auto fixed =
      a.publish({.order = Order::total, .name = "b", .timeout = 2s, .optimistic = true});
  run(3s);
  EXPECT_FALSE(patient->done || fixed->uncertain);
  EXPECT_TRUE(fixed->error.contains("in the queue")) << fixed->error;
  run(5s);
  EXPECT_TRUE(patient->ok());
}

TEST_F(Sequencing, RetransmittedFirstAttemptIsNotSequencedAgainAfterRetention) {
  Node &a = add(), &leader = add_sequencer({.journal_retention_bytes = 1});
  leader.journal->fails_after_write = true;
  const auto outcome = a.total("a");
  run(4ms);  // the leader has accepted the connection
  a.drops_messages = a.drops_broadcasts = true;
  run(2s);
  a.drops_messages = false;
  run(1s);
  EXPECT_EQ(leader.got.names, Texts{"a"});
  EXPECT_TRUE(outcome->uncertain) << outcome->error;
}

TEST_F(Sequencing, FirstAttemptSucceedsAlthoughThePublisherKnowsOnlyADroppedEpoch) {
  Node &a = add(), &leader = add_sequencer({.journal_retention_bytes = 1});
  a.drops_broadcasts = true;
  leader.journal->fails_after_write = true;
  leader.total("earlier");
  run(1s);
  const auto outcome = a.total("a");
  run(1s);
  EXPECT_TRUE(outcome->ok()) << outcome->error;
}

TEST_F(Sequencing, RetriesAndClientIdsAreDeduplicatedAcrossAFailover) {
  Node &a = add(), &b = add(), &old = add_sequencer(), &standby = add_sequencer();
  const auto keyed = a.publish({.order = Order::total, .name = "keyed", .client_id = "k"});
  run(20ms);
  a.drops_messages = true;
  const auto unacked = a.total("unacked");
  run(20ms);
  crash(old);
  const auto unsent = a.total("unsent");
  ASSERT_FALSE(unacked->done);
  a.drops_messages = false;
  report(old, MemberStatus::failed);
  const auto again = b.publish({.order = Order::total, .name = "again", .client_id = "k"});
  run(1s);
  EXPECT_TRUE(again->ok() && again->duplicate);
  EXPECT_EQ(again->position, keyed->position);
  EXPECT_TRUE(unacked->ok() && !unacked->duplicate);
  EXPECT_EQ(unacked->position, (Position{keyed->position.epoch, 2}));
  EXPECT_GT(unsent->position.epoch, keyed->position.epoch);
  EXPECT_EQ(b.got.names, (Texts{"keyed", "unacked", "unsent"}));
  EXPECT_EQ(standby.status().counters.duplicates, 2u);
}

TEST_F(Sequencing, DeposedLeaderNeitherAcksNorReportsAFalseGap) {
  Node &a = add(), &b = add(), &old = add_sequencer(), &standby = add_sequencer();
  old.journal->stalled = true;
  old.side = b.side = 1;
  report(old, MemberStatus::failed);
  const auto current = a.total("current"), stale = b.total("stale");
  run(1s);
  ASSERT_TRUE(current->ok());
  TestReader& reader = b.subscribe({.after = Cursor{{GroupId::all, current->position}}});
  run(1s);
  EXPECT_FALSE(stale->done);
  EXPECT_EQ(old.state(), SequencerState::serving);
  old.side = b.side = 0;
  run(2s);
  EXPECT_TRUE(stale->ok());
  EXPECT_EQ(reader.names, Texts{"stale"});
  EXPECT_EQ(old.got.names, (Texts{"current", "stale"}));
  EXPECT_EQ(standby.status().counters.sequenced, 2u);
}

TEST_F(Sequencing, ReadsAppendNothing) {
  Node& a = add();
  add_sequencer();
  const auto first = a.total("first");
  run(1s);
  ASSERT_TRUE(first->ok());
  const std::size_t records = shared.records.size();
  const Position future{first->position.epoch + 1, 1};
  a.subscribe({.after = Cursor{{GroupId::all, future}}});
  const TestReader& reader = a.subscribe({.age = 5s});
  run(1s);
  EXPECT_EQ(reader.names, Texts{"first"});
  EXPECT_EQ(shared.records.size(), records);
}

TEST_F(Sequencing, EventTooLargeForTheJournalFailsAlone) {
  Node& a = add();
  add_sequencer();
  const Buffer payload(3u << 20);
  const auto large = a.publish({.order = Order::total, .payload = payload, .fallback = true});
  a.total("small");
  run(1s);
  EXPECT_TRUE(large->error.starts_with("ordered event exceeds the journal's limit"))
      << large->error;
  EXPECT_EQ(a.got.names, Texts{"small"});
}

TEST_F(Sequencing, ReplacedJournalYieldsOneGapEvenIfTheOldClockWasAhead) {
  Node &a = add(), &old = add(&shared, {}, 1000h);
  const auto before = a.total("before");
  run(1s);
  crash(old);
  report(old, MemberStatus::left);
  shared = {};
  const Node& fresh = add_sequencer();
  run(1s);
  const auto after = a.total("after");
  run(1s);
  EXPECT_TRUE(fresh.logged.contains("use the same journal")) << fresh.logged;
  EXPECT_GT(after->position, before->position);
  EXPECT_EQ(a.got.names, (Texts{"before", "gap", "after"}));
  TestReader& resumed = a.subscribe({.after = Cursor{{GroupId::all, before->position}}});
  run(1s);
  EXPECT_EQ(resumed.names, (Texts{"gap", "after"}));
}

TEST_F(Sequencing, RandomFailoversUnderLossKeepOneOrderWithoutLossOrRepetition) {
  Node &a = add(), &b = add();
  for (int i = 0; i < 3; ++i) add_sequencer();
  TestReader& reader = b.subscribe({});
  loss_percent = 10;
  Rng random(2);
  Texts sent;
  for (int i = 0; i < 600; ++i) {
    a.publish(
        {.order = Order::total, .name = sent.emplace_back(std::to_string(i)), .timeout = 1min});
    b.drops_broadcasts = random.next() % 4 == 0;
    if (random.next() % 25 == 0) nodes[2 + random.next() % 3].journal->fails_after_write = true;
    if (random.next() % 100 == 0) shared.holder = {.version = shared.holder.version + 1};
    run(random.next() % 20 * 1ms);
  }
  b.drops_broadcasts = false;
  run(5s);
  for (Node& node : nodes) EXPECT_EQ(node.got.names, sent) << node.name;
  EXPECT_EQ(reader.names, sent);
  EXPECT_EQ(a.status().counters.published, sent.size());
  EXPECT_GT(b.got.all.back().position.epoch, b.got.all.front().position.epoch);
}

// Sends a client's frame from `from` to `to`.
void inject(OrderCluster::Node& from, OrderCluster::Node& to, const Frame& frame) {
  ReplyTo source{.at = from.endpoint, .proven = true};
  source.at.port = static_cast<std::uint16_t>(from.number + 1);
  std::array<std::byte, direct_message_bytes_max> buffer;
  Writer out(buffer);
  write_fields(frame, out);
  to.ordering->on_direct_message(to.cluster.time, source, out.written());
}

TEST_F(Sequencing, UnfinishedHandshakesDoNotBlockAPublisher) {
  Node &a = add(), &leader = add_sequencer();
  for (std::uint64_t id = 1; id <= Sequencer::connections_max; ++id)
    inject(a, leader, {.connection = id, .opening = true});
  const auto outcome = a.total("a");
  run(1s);
  EXPECT_TRUE(outcome->ok());
}

TEST_F(Sequencing, ConnectionLimitDelaysOnlyTheHostThatHasReachedIt) {
  Node &a = add(), &leader = add_sequencer(), &other = add();
  other.intercept = [&](Bytes message) {
    const Decoded<Frame> frame = read_message<Frame>(message);
    if (frame && frame->opening)
      inject(other, leader, {.connection = frame->connection, .nonce = frame->nonce});
  };
  for (std::uint64_t id = 1; id <= Sequencer::connections_max; ++id)
    inject(other, leader, {.connection = id, .opening = true});
  run(1s);
  const auto outcome = a.publish({.order = Order::total, .name = "a", .timeout = 30s});
  run(2s);
  EXPECT_FALSE(outcome->done);
  EXPECT_TRUE(leader.logged.contains("too many connections")) << leader.logged;
  Node& elsewhere = add();
  elsewhere.endpoint.address = member::numeric_endpoint("10.0.0.9:1")->address;
  const auto prompt = elsewhere.total("b");
  run(1s);
  EXPECT_TRUE(prompt->ok());
  run(15s);
  EXPECT_TRUE(outcome->ok());
}

TEST_F(Sequencing, PublisherThatReusesItsNumbersHasItsNewEventsSequenced) {
  Node &a = add(), &leader = add_sequencer();
  const auto old = a.total("old");
  run(1s);
  // The same seed gives the same run, as after a revert to the start.
  Node& reverted = add(nullptr, {}, {}, a.seed);
  run(2s);
  const auto first = reverted.total("first"), second = reverted.total("second");
  run(15s);
  EXPECT_TRUE(first->ok() && second->ok());
  EXPECT_EQ(leader.got.names, (Texts{"old", "first", "second"}));
}

TEST_F(Sequencing, ForgedEpochDoesNotEndTheOrder) {
  Node &a = add(), &leader = add_sequencer();
  const std::uint64_t limit = (std::uint64_t{1} << 62) + a.now().wall_us;
  for (const std::uint64_t epoch : {UINT64_MAX, limit}) {
    std::array<std::byte, batch_header_bytes> batch;
    Writer out(batch);
    put_batch_header({{epoch, 0}, epoch, 0, 0, false, {}}, out);
    BatchStamp stamp{.leader = "forger", .topics = "all", .token = {}};
    const Token token = TokenKeys(Keyring()).make(TokenKeys::Purpose::broadcast, stamp, batch);
    stamp.key = token.key;
    stamp.token = token.view();
    a.ordering->on_event(time, {.payload = batch, .stamp = as_bytes(encode_fields(stamp))});
    run(3s);
    const auto outcome = a.total("after");
    run(3s);
    EXPECT_TRUE(outcome->ok()) << outcome->text;
    EXPECT_EQ(a.status().groups.at(0).leader, leader.name);
    EXPECT_EQ(outcome->position.epoch > limit, epoch == limit);
  }
}

TEST_F(Sequencing, RevertedLeaderBeginsANewEpoch) {
  Node &a = add(), &leader = add_sequencer();
  const auto before = a.total("before");
  run(1s);
  leader.ordering->on_revert();
  const auto after = a.total("after");
  run(1s);
  EXPECT_GT(after->position.epoch, before->position.epoch);
  EXPECT_EQ(a.got.names, (Texts{"before", "after"}));
}

TEST_F(Sequencing, PublishersThatWaitForTheirRepliesComeToShareOneAppend) {
  Node &a = add(), &leader = add_sequencer();
  std::vector<std::shared_ptr<TestOutcome>> outcomes;
  leader.journal->steps_per_append = 4;
  const auto load = [&](std::size_t publishers, int steps) {
    outcomes.resize(publishers);
    for (; steps > 0; --steps) {
      for (auto& outcome : outcomes) {
        if (!outcome || outcome->done) outcome = leader.total("e");
      }
      run(1ms);
    }
  };
  load(4, 2);
  load(16, 50);
  const std::size_t events = a.got.names.size(), records = shared.records.back().number;
  load(16, 200);
  EXPECT_GE((a.got.names.size() - events) / (shared.records.back().number - records), 15u);
}

}  // namespace
}  // namespace starling::order
