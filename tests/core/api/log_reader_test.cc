#include "core/api/log_reader.h"

#include <gtest/gtest.h>

#include "tests/support/arena_block.h"

namespace starling {
namespace {

using namespace std::chrono_literals;

std::string event_record(std::string_view payload, bool serf_copy = false) {
  LogEventPrefix prefix;
  const LogEvent event{.serf_copy = serf_copy, .name = "e", .payload = as_bytes(payload)};
  return std::string(as_text(encode_log_event_prefix(event, prefix))) + "e" + std::string(payload);
}

std::string stamped_record(LogEvent event) {
  LogEventPrefix prefix;
  event.name = "e";
  event.stamp = as_bytes("stamp");
  return std::string(as_text(encode_log_event_prefix(event, prefix))) + "stampe" +
         std::string(as_text(event.payload));
}

class LogReaderTest : public testing::Test {
 protected:
  LogReaderTest() : ring_(make_ring(memory_.arena(), 1 << 16)) {
    std::vector<RingReader> rings;
    rings.push_back(std::move(ring_.second));
    reader_ = LogReader(memory_.arena(), std::move(rings));
  }
  void packet(std::uint64_t sender, std::string_view rest, std::string_view events,
              std::uint16_t starts) {
    const std::string bytes = std::string(rest) + std::string(events);
    write(log_records::Packet{
        {sender}, starts, static_cast<std::uint16_t>(rest.size()), as_bytes(bytes)});
  }
  template <class Kind>
  void write(const Kind& record) {
    ASSERT_TRUE(LogRecords::send(ring_.first, Instant{}, record));
  }
  // Returns the payloads, and "gap N" for each gap.
  std::vector<std::string> read() {
    std::vector<std::string> all;
    while (const Event* const event = reader_.next()) {
      const auto* const gap = event->as<events::Gap>();
      all.push_back(gap != nullptr ? "gap " + std::to_string(gap->count)
                                   : std::string(as_text(event->as<events::User>()->payload)));
    }
    return all;
  }

  using Texts = std::vector<std::string>;
  test::ArenaBlock memory_{1 << 18};
  std::pair<RingWriter, RingReader> ring_;
  LogReader reader_;
};

TEST_F(LogReaderTest, ReassemblesInterleavedLogsAtEverySplit) {
  const std::string payload(200, 'p'), record = event_record(payload);
  for (std::size_t split = 1; split < record.size(); ++split) {
    packet(1, "", event_record("first") + record.substr(0, split), 2);
    packet(2, "", event_record("other"), 1);
    packet(1, record.substr(split), event_record("last"), 1);
    ASSERT_EQ(read(), (Texts{"first", "other", payload, "last"}));
  }
}

TEST_F(LogReaderTest, GapCountsTheIncompleteEventAndItsTailIsIgnored) {
  packet(1, "", event_record("cut off").substr(0, 5), 1);
  write(log_records::Skipped{.log = {1}, .events = 3});
  packet(1, "tail of a skipped event", event_record("next"), 1);
  write(log_records::Skipped{.log = {1}, .events = 0});
  EXPECT_EQ(read(), (Texts{"gap 4", "next"}));
}

TEST_F(LogReaderTest, MalformedEventsBecomeGaps) {
  packet(1, "", std::string(20, '\xff'), 2);
  packet(1, "", event_record("too short").substr(0, 5), 1);
  packet(1, "x", event_record("next"), 1);
  EXPECT_EQ(read(), (Texts{"gap 2", "gap 1", "next"}));
}

TEST_F(LogReaderTest, TooManyIncompleteEventsTurnTheOldestIntoAGap) {
  const std::string record = event_record("payload");
  for (std::uint64_t sender = 0; sender < LogReader::partials_max; ++sender) {
    packet(sender, "", record.substr(0, 4), 1);
    ASSERT_EQ(read(), Texts{});
  }
  packet(9'999, "", record.substr(0, 4), 1);
  packet(0, record.substr(4), "", 0);
  packet(1, record.substr(4), "", 0);
  EXPECT_EQ(read(), (Texts{"gap 1", "payload"}));
}

TEST_F(LogReaderTest, OnlyTheSecondPathOfASerfCopyIsDropped) {
  EXPECT_TRUE(reader_.admit_gossiped({.name = "e", .payload = as_bytes("a")}));
  packet(1, "", event_record("a", true) + event_record("b", true), 2);
  packet(2, "", event_record("b", true), 1);
  EXPECT_EQ(read(), (Texts{"b", "b"}));
  EXPECT_FALSE(reader_.admit_gossiped({.name = "e", .payload = as_bytes("b")}));
}

TEST_F(LogReaderTest, StampedEventIsRepeatedAfterItsGossipedCopy) {
  EXPECT_TRUE(reader_.admit_gossiped({.name = "e", .payload = as_bytes("a")}));
  packet(1, "", stamped_record({.serf_copy = true, .payload = as_bytes("a")}) + event_record("b"),
         2);
  const auto* const user = reader_.next()->as<events::User>();
  EXPECT_TRUE(user->repeated);
  EXPECT_EQ(as_text(user->stamp), "stamp");
  const auto* const plain = reader_.next()->as<events::User>();
  EXPECT_TRUE(!plain->repeated && plain->stamp.empty());
}

TEST_F(LogReaderTest, AuxiliaryEventIsReassembledOrLostWithoutAGapAtEverySplit) {
  const std::string record = stamped_record({.auxiliary = true, .payload = as_bytes("aux")});
  for (std::size_t split = 1; split < record.size(); ++split) {
    packet(1, "", record + event_record("user") + record.substr(0, split), 1);
    packet(1, record.substr(split), record.substr(0, split), 0);
    write(log_records::Skipped{.log = {1}, .events = 0});
    ASSERT_EQ(read(), (Texts{"aux", "user", "aux"}));
  }
}

TEST_F(LogReaderTest, PlaceFollowsTheLastEventAndPrecedesAnIncompleteOne) {
  using Numbers = std::vector<std::array<std::uint64_t, 4>>;
  const auto places = [this] {
    Numbers all;
    for (const LogPlace& place : reader_.take_places())
      all.push_back({place.position.packet, place.position.event, place.offset, place.taken});
    return all;
  };
  reader_.track_places();
  const std::string one = event_record("one"), bytes = one + one + one.substr(0, 3);
  write(log_records::Packet{{1}, 3, 0, as_bytes(bytes), {.log = {1}, .position = {7, 20}}});
  ASSERT_NE(reader_.next(), nullptr);
  EXPECT_EQ(places(), (Numbers{{7, 20, one.size(), 1}}));
  EXPECT_EQ(read(), Texts{"one"});
  EXPECT_EQ(places(), (Numbers{{7, 20, 2 * one.size(), 2}}));
  EXPECT_EQ(places(), Numbers{});
  const std::string rest = one.substr(3);
  const auto size = static_cast<std::uint16_t>(rest.size());
  write(log_records::Packet{{1}, 0, size, as_bytes(rest), {.log = {1}, .position = {8, 23}}});
  ASSERT_NE(reader_.next(), nullptr);
  EXPECT_EQ(places(), (Numbers{{9, 23, 0, 0}}));
}

TEST_F(LogReaderTest, LargeEventWaitsAtTheLimitAndItsBufferIsTakenWithoutACopy) {
  const std::string text(40'000, 'p'), record = event_record(text);
  for (const std::size_t first : {1, 2, 500}) {
    packet(1, "", record.substr(0, first), 1);
    for (std::size_t at = first; at < record.size(); at += 1'000)
      packet(1, record.substr(at, 1'000), "", 0);
    reader_.limit_reassembly(30'000);
    ASSERT_EQ(reader_.next(), nullptr);
    EXPECT_TRUE(reader_.reassembly_waits());
    reader_.limit_reassembly(30'000);
    const Bytes payload = reader_.next()->as<events::User>()->payload;
    EXPECT_TRUE(reader_.take_buffer(as_bytes(text)).empty());
    const std::vector<std::byte> buffer = reader_.take_buffer(payload);
    EXPECT_EQ(reader_.next(), nullptr);
    ASSERT_EQ(payload.data() + payload.size() + 1, buffer.data() + buffer.size());
    EXPECT_EQ(reinterpret_cast<std::uintptr_t>(payload.data()) % alignof(std::max_align_t), 0u);
    EXPECT_TRUE(as_text(payload) == text && buffer.back() == std::byte{});
  }
}

TEST_F(LogReaderTest, BuffersOfManyConcurrentLargeEventsAreTakenWithoutACopy) {
  const std::string text(100'000, 'p'), record = event_record(text);
  int taken = 0;
  for (std::size_t at = 0; at < record.size(); at += 500) {
    for (std::uint64_t sender = 1; sender <= 20; ++sender) {
      const std::string part = record.substr(at, 500);
      at == 0 ? packet(sender, "", part, 1) : packet(sender, part, "", 0);
      if (const Event* const event = reader_.next()) {
        const Bytes payload = event->as<events::User>()->payload;
        taken += as_text(payload) == text && !reader_.take_buffer(payload).empty();
      }
    }
  }
  EXPECT_EQ(taken, 20);
}

}  // namespace
}  // namespace starling
