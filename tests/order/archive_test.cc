#include "order/archive.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

namespace starling::order {
namespace {

struct Entry {
  std::string topic, sender;
  std::uint64_t submitted = 0, hlc = 0, before = 0;
  std::string payload = "p";
};

// Builds the archive's next batch, as a sequencer would.
Journal::Content batch_of(const Archive& archive, const std::vector<Entry>& entries) {
  std::vector<std::byte> buffer(batch_bytes_max);
  Writer out(buffer);
  archive.begin_batch(out);
  for (const Entry& entry : entries) {
    std::array<std::byte, stamp_bytes_max> stamp_buffer;
    Writer stamp(stamp_buffer);
    encode_stamp({.order = Order::total,
                  .topic = entry.topic,
                  .sender = entry.sender,
                  .hlc = Hlc{entry.hlc},
                  .before = Hlc{entry.before},
                  .submitted = Hlc{entry.submitted}},
                 stamp);
    put_item(StampedEvent{.name = "e",
                          .payload = as_bytes(entry.payload),
                          .stamp = stamp.written(),
                          .coalesce = true},
             out);
  }
  EXPECT_TRUE(out.ok());
  const Bytes written = out.written();
  return std::make_shared<const std::vector<std::byte>>(written.begin(), written.end());
}

std::vector<std::uint64_t> hlcs_between(const Archive& archive, std::uint64_t after,
                                        std::uint64_t until) {
  std::vector<std::uint64_t> hlcs;
  archive.visit(Hlc{after}, Hlc{until},
                [&](const SequencedEvent& event) { hlcs.push_back(to_number(event.hlc)); });
  return hlcs;
}

TEST(Archives, FindEventsByTopicAndBySubmission) {
  Archive archive({});
  ASSERT_TRUE(archive.add(batch_of(archive, {{"web", "a", 5, 100}, {"db", "a", 5, 101}})));
  ASSERT_TRUE(archive.add(batch_of(archive, {{"web", "b", 7, 102, 100}})));

  EXPECT_EQ(archive.last(), Hlc{102});
  const Archive::Topic* const web = archive.topic("web");
  ASSERT_NE(web, nullptr);
  ASSERT_EQ(web->events.size(), 2u);
  EXPECT_EQ(web->events[1]->before, Hlc{100});
  EXPECT_EQ(archive.topic("mail"), nullptr);

  const SequencedEvent* const found = archive.find("db", "a", Hlc{5});
  ASSERT_NE(found, nullptr);
  EXPECT_EQ(found->hlc, Hlc{101});
  EXPECT_EQ(found->name, "e");
  EXPECT_TRUE(equal(found->payload, as_bytes("p")));
  EXPECT_TRUE(found->coalesce);
  EXPECT_EQ(archive.find("db", "a", Hlc{6}), nullptr);
  EXPECT_EQ(archive.find("db", "b", Hlc{5}), nullptr);

  EXPECT_EQ(hlcs_between(archive, 0, 1'000), (std::vector<std::uint64_t>{100, 101, 102}));
  EXPECT_EQ(hlcs_between(archive, 100, 101), (std::vector<std::uint64_t>{101}));
  EXPECT_EQ(hlcs_between(archive, 102, 1'000), (std::vector<std::uint64_t>{}));
}

TEST(Archives, TrackLastSubmissionPerSender) {
  Archive archive({});
  EXPECT_EQ(archive.last_submitted("web", "a"), Hlc{});
  ASSERT_TRUE(archive.add(batch_of(archive, {{"web", "b", 50, 100}, {"web", "b", 60, 101, 100}})));
  EXPECT_EQ(archive.last_submitted("web", "b"), Hlc{60});
  EXPECT_EQ(archive.last_submitted("web", "a"), Hlc{});
  EXPECT_EQ(archive.last_submitted("web", "c"), Hlc{});
  EXPECT_EQ(archive.last_submitted("we", "b"), Hlc{});
  EXPECT_EQ(archive.forgotten(), Hlc{});
}

// After an eviction, a submission from an unknown sender may be a retry.
TEST(Archives, EvictOldestAndKeepWatermark) {
  const std::string large(1'000, 'x');
  Archive archive({.bytes_max = 10'000});
  std::vector<Journal::Content> all;
  std::uint64_t before = 0;
  for (std::uint64_t hlc = 100; hlc < 150; ++hlc) {
    all.push_back(
        batch_of(archive, {{"web", "n" + std::to_string(hlc), hlc - 50, hlc, before, large}}));
    ASSERT_TRUE(archive.add(all.back()));
    before = hlc;
  }
  const auto kept = hlcs_between(archive, 0, 1'000);
  EXPECT_GE(kept.size(), 7u);
  EXPECT_LE(kept.size(), 9u);
  EXPECT_EQ(kept.back(), 149u);
  EXPECT_EQ(archive.topic("web")->events.size(), kept.size());
  EXPECT_EQ(archive.find("web", "n100", Hlc{50}), nullptr);
  EXPECT_EQ(archive.forgotten(), Hlc{kept.front() - 51}) << "the last evicted submission";
  EXPECT_EQ(archive.last_submitted("web", "n149"), Hlc{99});

  // A restart from only the last batches also yields a watermark.
  Archive restarted({});
  for (auto batch = all.end() - 3; batch != all.end(); ++batch) ASSERT_TRUE(restarted.add(*batch));
  EXPECT_EQ(restarted.forgotten(), Hlc{96});
  EXPECT_EQ(restarted.last(), Hlc{149});
}

TEST(Archives, HeadsOutliveTheEventsOfAQuietTopic) {
  Archive archive({});
  std::vector<Journal::Content> all{batch_of(archive, {{"quiet", "a", 1, 100}})};
  ASSERT_TRUE(archive.add(all.back()));
  EXPECT_EQ(archive.needed(), Hlc{100});
  const std::string large(60'000, 'x');
  for (std::uint64_t hlc = 101; archive.needed() == Hlc{100}; ++hlc) {
    ASSERT_LT(hlc, 1'000u);
    all.push_back(batch_of(archive, {{"web", "a", hlc, hlc, hlc == 101 ? 0 : hlc - 1, large}}));
    ASSERT_TRUE(archive.add(all.back()));
  }
  Archive restarted({});
  ASSERT_TRUE(restarted.add(all.back()));  // the only batch that is needed
  ASSERT_NE(restarted.topic("quiet"), nullptr);
  EXPECT_EQ(restarted.topic("quiet")->last, Hlc{100});
  EXPECT_TRUE(restarted.topic("quiet")->events.empty());
}

TEST(Archives, AdoptHigherHeadsFromPeers) {
  Archive archive({});
  ASSERT_TRUE(archive.add(batch_of(archive, {{"web", "a", 1, 100}})));
  archive.level("web", Hlc{90});
  EXPECT_EQ(archive.topic("web")->last, Hlc{100});
  archive.level("web", Hlc{500});
  archive.level("db", Hlc{400});
  EXPECT_EQ(archive.last(), Hlc{500});
  // The next batch persists the heads.
  const Journal::Content next = batch_of(archive, {{"web", "a", 2, 501, 500}});
  Archive restarted({});
  ASSERT_TRUE(restarted.add(next));
  EXPECT_EQ(restarted.topic("db")->last, Hlc{400});
  EXPECT_EQ(restarted.needed(), Hlc{501});
}

TEST(Archives, EvictLongestIdleTopicAtLimit) {
  Archive archive({.bytes_max = 2'000, .topics_max = 3});
  std::uint64_t hlc = 100;
  for (const char* const topic : {"a", "b", "c", "a", "d", "b", "a", "b", "c", "d"}) {
    const Archive::Topic* const known = archive.topic(topic);
    const std::uint64_t before = known == nullptr ? 0 : to_number(known->last);
    ASSERT_TRUE(archive.add(batch_of(archive, {{topic, "n", hlc, hlc, before}})));
    EXPECT_LE(archive.topics().size(), 3u);
    ++hlc;
  }
  EXPECT_EQ(archive.topic("a"), nullptr);
  EXPECT_NE(archive.topic("d"), nullptr);
}

TEST(Archives, RejectMalformedBatches) {
  Archive archive({});
  const Journal::Content good =
      batch_of(archive, {{"web", "a", 1, 100}, {"web", "a", 2, 101, 100}});
  ASSERT_TRUE(archive.add(good));
  EXPECT_FALSE(archive.add(good)) << "its ids are already in use";
  EXPECT_EQ(archive.last(), Hlc{101});
  // A truncated batch is either rejected or a valid shorter batch.
  for (std::size_t size = 0; size < good->size(); ++size) {
    Archive other({});
    const auto cut = std::make_shared<const std::vector<std::byte>>(
        good->begin(), good->begin() + static_cast<std::ptrdiff_t>(size));
    if (other.add(cut)) {
      EXPECT_EQ(other.last(), Hlc{100});
    } else {
      EXPECT_EQ(other.last(), Hlc{});
      EXPECT_TRUE(other.topics().empty());
    }
  }
}

}  // namespace
}  // namespace starling::order
