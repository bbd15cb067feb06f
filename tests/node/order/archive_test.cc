#include "node/order/archive.h"

#include <gtest/gtest.h>

namespace starling::order {
namespace {

// Record `number` has the event with that number and counter, in epoch 5.
Journal::Record archive_record(std::uint64_t number) {
  Buffer batch, record;
  append_encoded(batch, 256, [&](Writer& out) {
    put_batch_header({{number == 1 ? 0u : 5u, number - 1}, 5, 0, 1}, out);
    put_entry({.run = 7, .number = number, .topic = "t", .client_id = std::to_string(number)}, out);
  });
  append_encoded(record, 260, [&](Writer& out) {
    out.u32(static_cast<std::uint32_t>(batch.size()));
    out.put(batch);
  });
  return {number, std::make_shared<const Buffer>(record)};
}

TEST(OrderArchive, MissingOrMalformedRecordIsAnError) {
  EXPECT_FALSE(Archive::load({archive_record(1), archive_record(3)}));
  EXPECT_FALSE(Archive::load({archive_record(1), {2, archive_record(3).content}}));
  EXPECT_FALSE(Archive::load({{1, std::make_shared<const Buffer>(3)}}));
}

TEST(OrderArchive, RecognizesRetainedEventsAndRefusesOlderRetries) {
  const Archive archive = Archive::load({archive_record(2), archive_record(3)}).value();
  EXPECT_EQ(archive.find({.run = 7, .number = 3}, {}).value().position, (Position{5, 3}));
  EXPECT_FALSE(archive.find({.run = 7, .number = 4}, Position{}));
  EXPECT_EQ(archive.find({.run = 7, .number = 1}, {}).value().status, Response::Status::expired);
  EXPECT_EQ(archive.find({.run = 8}, Position{5, 0}).value().status, Response::Status::expired);
  EXPECT_FALSE(archive.find({.run = 8}, Position{5, 1}));
  EXPECT_EQ(archive.find({.topic = "t", .client_id = "2"}, {}).value().position, (Position{5, 2}));
  EXPECT_FALSE(archive.find({.topic = "u", .client_id = "2"}, {}));
}

TEST(OrderArchive, PositionOfAnotherJournalYieldsAGap) {
  const Archive archive = Archive::load({archive_record(1), archive_record(2)}).value();
  for (const Position after : {Position{4, 1}, {5, 3}, {6, 1}}) {
    const Fetched fetched = archive.read({.after = after}, {}, SIZE_MAX);
    EXPECT_EQ(fetched.gap_after, after);
    EXPECT_EQ(fetched.batches.size(), 2u);
  }
  const Fetched limited = archive.read({}, {}, 1);
  EXPECT_FALSE(limited.gap_after);
  EXPECT_EQ(limited.batches.size(), 1u);
}

TEST(OrderArchive, ConsumersAreBoundedAndOnlyAdvance) {
  Archive archive = Archive::load({archive_record(1), archive_record(2)}).value();
  for (std::size_t i = 0; i < Archive::consumers_max; ++i) {
    ASSERT_TRUE(archive.commit({std::to_string(i), Position{5, 2}}));
  }
  EXPECT_FALSE(archive.commit({"new", Position{5, 1}}));
  EXPECT_TRUE(archive.commit({"0", Position{5, 1}}));
  EXPECT_EQ(archive.consumers().at("0").position, (Position{5, 2}));
  EXPECT_TRUE(archive.commit({"0", std::nullopt}));
  EXPECT_TRUE(archive.commit({"new", Position{5, 1}}));
}

}  // namespace
}  // namespace starling::order
