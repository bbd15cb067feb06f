#include "node/order/ordering.h"

#include "node/order/token.h"
#include "tests/node/order/order_cluster.h"

namespace starling::order {
namespace {

using OrderedMembers = OrderCluster;

TEST_F(OrderedMembers, StatusShowsTheLeaderWhileItIsHeard) {
  Node &a = add(), &leader = add_sequencer();
  const auto outcome = a.total("a");
  run(5s);
  const OrderStatus status = a.status();
  EXPECT_EQ(status.groups.at(0).head, outcome->position);
  EXPECT_EQ(status.topics.at(0).sequencer, leader.name);
  EXPECT_EQ(status.topics.at(0).last, to_text(Cursor{{GroupId::all, outcome->position}}));
  crash(leader);
  run(3s);
  EXPECT_EQ(a.status().groups.at(0).leader, "");
}

TEST_F(OrderedMembers, AlteredBatchIsRejectedAndTheOriginalIsFetched) {
  Node &a = add(), &leader = add_sequencer();
  a.holds = {leader.number};
  leader.publish({.order = Order::total, .name = "a", .payload = as_bytes("1")});
  run(10ms);
  a.inbox[leader.number].rbegin()[1].payload.back() = '2';  // the last is the Serf copy
  a.holds = {};
  run(2s);
  EXPECT_EQ(a.status().counters.rejected, 1u);
  EXPECT_EQ(a.got.names, Texts{"a"});
  EXPECT_EQ(a.got.payload, "1");
}

TEST_F(OrderedMembers, EventOutsideTheTopicsOfItsSequencerIsRejected) {
  Node &a = add(), &leader = add_sequencer({.sequencer_topics = "logs"});
  a.holds = {leader.number};
  leader.total("forged", "logs");
  run(10ms);
  auto& batch = a.inbox[leader.number].rbegin()[1];  // the last is the Serf copy
  batch.payload.replace(batch.payload.find("logs"), 4, "cash");
  BatchStamp stamp = read_message<BatchStamp>(as_bytes(batch.stamp)).value();
  const Token token =
      TokenKeys().make(TokenKeys::Purpose::broadcast, stamp, as_bytes(batch.payload));
  stamp.token = token.view();
  std::array<std::byte, stamp_bytes_max> buffer;
  Writer out(buffer);
  write_fields(stamp, out);
  batch.stamp = as_text(out.written());
  a.holds = {};
  run(1s);
  EXPECT_EQ(a.got.names, Texts{});
  EXPECT_TRUE(a.logged.contains("outside the sequencer's topics"));
}

TEST_F(OrderedMembers, ForgedTopicListsDoNotBlockALaterSequencer) {
  Node &a = add(), &forger = add(&(separate = {}), {.sequencer_topics = "x"});
  run(1s);
  a.holds = {forger.number};
  run(1s);
  const Broadcast heartbeat = a.inbox[forger.number].back();
  for (int list = 0; list < 300; ++list) {
    const std::string topics = "t" + std::to_string(list);
    BatchStamp stamp = read_message<BatchStamp>(as_bytes(heartbeat.stamp)).value();
    stamp.topics = topics;
    const Token token =
        TokenKeys().make(TokenKeys::Purpose::broadcast, stamp, as_bytes(heartbeat.payload));
    stamp.token = token.view();
    a.inbox[forger.number].push_back({heartbeat.name, heartbeat.payload, encode_fields(stamp)});
  }
  a.holds = {};
  run(1s);
  ASSERT_TRUE(a.logged.contains("too many topic lists"));
  TestReader& reader = a.subscribe({.oldest = true});
  add_sequencer();
  run(2s);
  const auto outcome = a.total("event", "real");
  run(1s);
  EXPECT_TRUE(outcome->ok()) << outcome->text;
  EXPECT_EQ(a.got.names, (Texts{"gap", "event"}));
  EXPECT_EQ(reader.names, a.got.names);
}

TEST_F(OrderedMembers, MemberWithPublicKeysAcceptsOnlySignedBatches) {
  const SigningKey key = SigningKey::generate();
  const auto trusted = Ed25519Key::from_public(key.open);
  const SequencerTrust trust{.hmac = false, .keys = {&*trusted}};
  OrderOptions options{
      .sequencer_trust = [&](std::string_view) -> const SequencerTrust& { return trust; }};
  Node &a = add(nullptr, options), &insider = add(&(separate = {}), {.sequencer_topics = "x"});
  options.signing_key.assign(key.secret.begin(), key.secret.end());
  add_sequencer(options).total("signed");
  insider.total("unsigned", "x");
  run(1s);
  EXPECT_EQ(insider.got.names, Texts{"unsigned"});
  EXPECT_EQ(a.got.names, Texts{"signed"});
  EXPECT_TRUE(a.logged.contains("invalid token"));
}

TEST_F(OrderedMembers, VerifiedTopicRejectsEventsThatAreNotSequenced) {
  Node &a = add(nullptr, {.verified_topics = {"t"}}), &leader = add_sequencer();
  leader.publish({.topic = "t", .name = "fifo"});
  leader.total("total");
  run(1s);
  EXPECT_EQ(a.got.names, Texts{"total"});
  EXPECT_EQ(a.status().counters.rejected, 1u);
}

TEST_F(OrderedMembers, GapInASenderLogKeepsItsPlace) {
  Node& a = add();
  a.publish({.name = "before"});
  run(1ms);
  a.ordering->on_gap(time, {.count = 3, .sender = 1, .name = a.name});
  a.publish({.name = "after"});
  run(1ms);
  ASSERT_EQ(a.got.names, (Texts{"before", "gap", "after"}));
  EXPECT_EQ(a.got.all[1].missed, 3u);
}

TEST_F(OrderedMembers, StatusKeepsTheMostRecentlyUsedTopics) {
  Node& a = add();
  for (int i = 0; i <= 4'096; ++i) a.publish({.topic = std::to_string(i)});
  run(10ms);
  const auto topics = a.status().topics;
  EXPECT_EQ(topics.size(), 4'096u);
  EXPECT_EQ(std::ranges::count(topics, "0", &OrderStatus::Topic::name), 0);
  EXPECT_EQ(a.got.names.size(), 4'097u);
}

}  // namespace
}  // namespace starling::order
