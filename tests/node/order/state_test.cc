#include "node/order/state.h"

#include "tests/node/order/order_cluster.h"

namespace starling::order {
namespace {

using SharedOrderState = OrderCluster;

TEST_F(SharedOrderState, SequencerServesItsOwnMemberWithoutTheNetwork) {
  Node& alone = add_sequencer();
  alone.drops_messages = true;
  const auto outcome = alone.total("a");
  run(10ms);
  EXPECT_TRUE(outcome->ok());
  EXPECT_EQ(alone.got.names, Texts{"a"});
}

TEST_F(SharedOrderState, OnlyTheSequencerAllocatesForTotalOrderAndOnlyPerBatch) {
  Node &leader = add_sequencer(), &member = add(nullptr, {.retention_bytes = 4'096});
  run(30min);  // until the members have exchanged their earlier topics
  constexpr std::size_t batches = 100;
  for (const int events : {1, 30}) {
    // The best pass counts, because entries reach new sizes as their numbers grow.
    std::size_t fewest = SIZE_MAX;
    for (int pass = 0; pass < 6; ++pass) {
      leader.allocations = member.allocations = 0;
      for (std::size_t batch = 0; batch < batches; ++batch, run(10ms)) {
        for (int i = 0; i < events; ++i) member.total("event");
      }
      fewest = std::min(fewest, member.allocations);
    }
    EXPECT_EQ(fewest, 0U) << events;
    EXPECT_LT(leader.allocations, 20 * batches) << events;
  }
  EXPECT_EQ(member.got.names.size(), 6 * batches * 31);
}

TEST_F(SharedOrderState, LeaderRejectsAnAlteredCopyOfItsOwnBatch) {
  Node& leader = add_sequencer();
  leader.holds = {0};
  leader.publish({.order = Order::total, .name = "a", .payload = as_bytes("x")});
  run(10ms);
  leader.inbox[0].front().payload.back() = 'y';
  leader.holds = {};
  run(3s);
  EXPECT_EQ(leader.status().counters.rejected, 1U);
  EXPECT_EQ(leader.got.payload, "x");
}

TEST_F(SharedOrderState, RecentBatchOfTheLeaderDoesNotRetainTheCommitsOfItsRecord) {
  Node& leader = add_sequencer({.journal_retention_bytes = 4'096});
  std::vector<std::weak_ptr<const Buffer>> records;
  for (int round = 0; round < 20; ++round) {
    leader.total("a");
    for (char name = 'a'; name < 'g'; ++name)
      leader.commit(std::string(consumer_name_bytes_max, name), Cursor{{GroupId::all, {}}});
    run(20ms);
    const Journal::Content& record = shared.records.back().content;
    ASSERT_EQ(decode_record(record).value().stored.batch.count, 1U);
    ASSERT_GT(record->size(), 6 * consumer_name_bytes_max);
    records.push_back(record);
  }
  std::erase_if(records, [](const auto& record) { return record.expired(); });
  EXPECT_EQ(records.size(), shared.records.size());
  EXPECT_EQ(leader.got.names.size(), 20U);
}

TEST(QuotedText, ControlCharactersAreReplaced) {
  EXPECT_EQ(in_quotes("a\n\x7f b"), "\"a?? b\"");
}

}  // namespace
}  // namespace starling::order
