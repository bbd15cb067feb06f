#include "wire/log_event.h"

#include <gtest/gtest.h>

#include <string>

namespace starling {
namespace {

std::string log_record_of(const LogEvent& event) {
  LogEventPrefix prefix;
  return std::string(as_text(encode_log_event_prefix(event, prefix)))
      .append(event.name)
      .append(as_text(event.payload));
}

TEST(LogEvent, EncodingMatchesTheDocumentedLayout) {
  EXPECT_EQ(log_record_of({.time = LamportTime{7},
                           .coalesce = true,
                           .serf_copy = true,
                           .name = "n",
                           .payload = as_bytes("hi")}),
            "\6\5\7\1nhi");
}

TEST(LogEvent, EveryFlagCombinationRoundTrips) {
  for (unsigned flags = 0; flags < 8; ++flags) {
    const LogEvent event{.time = LamportTime{UINT64_MAX},
                         .coalesce = (flags & 1) != 0,
                         .benchmark = (flags & 2) != 0,
                         .serf_copy = (flags & 4) != 0,
                         .name = "deploy",
                         .payload = as_bytes("v2")};
    const std::string record = log_record_of(event);
    const auto decoded = decode_log_event(as_bytes(record));
    ASSERT_TRUE(decoded);
    EXPECT_EQ(decoded->time, event.time);
    EXPECT_EQ(decoded->coalesce, event.coalesce);
    EXPECT_EQ(decoded->benchmark, event.benchmark);
    EXPECT_EQ(decoded->serf_copy, event.serf_copy);
    EXPECT_EQ(decoded->name, "deploy");
    EXPECT_EQ(as_text(decoded->payload), "v2");
  }
}

TEST(LogEvent, LengthOfLargestEventIsKnownFromItsSizeField) {
  const std::string name(event_name_bytes_max, 'n'), payload(16u << 20, 'p');
  const std::string record =
      log_record_of({.time = LamportTime{UINT64_MAX}, .name = name, .payload = as_bytes(payload)});
  EXPECT_EQ(log_event_length(as_bytes(record).first(4)).value_or(0), record.size());
  EXPECT_EQ(log_event_length(as_bytes(record).first(3)).error().fault, WireFault::truncated);
  EXPECT_TRUE(decode_log_event(as_bytes(record)));
}

TEST(LogEvent, StampPrecedesTheNameAndIsBounded) {
  const Decoded<LogEvent> event = decode_log_event(as_bytes("\x09\x18\x07\x01\x02stnhi"));
  ASSERT_TRUE(event);
  EXPECT_TRUE(event->auxiliary);
  EXPECT_EQ(as_text(event->stamp), "st");
  EXPECT_EQ(event->name, "n");
  EXPECT_EQ(as_text(event->payload), "hi");
  LogEventPrefix prefix;
  EXPECT_EQ(as_text(encode_log_event_prefix(*event, prefix)), "\x09\x18\x07\x01\x02");
  const std::string stamp(event_stamp_bytes_max + 1, 's');
  const std::string record = log_record_of({.stamp = as_bytes(stamp)}) + stamp;
  EXPECT_EQ(decode_log_event(as_bytes(record)).error().fault, WireFault::too_large);
}

TEST(LogEvent, SenderPrecedesTheStampAndIsBounded) {
  const LogEvent event = decode_log_event(as_bytes("\x0d\x28\x07\x01\x02\x03whostnhi")).value();
  EXPECT_EQ(event.sender, "who");
  EXPECT_EQ(as_text(event.payload), "hi");
  LogEventPrefix prefix;
  EXPECT_EQ(as_text(encode_log_event_prefix(event, prefix)), "\x0d\x28\x07\x01\x02\x03");
  const std::string sender(event_sender_bytes_max + 1, 's');
  const std::string record = log_record_of({.sender = sender}) + sender;
  EXPECT_EQ(decode_log_event(as_bytes(record)).error().fault, WireFault::too_large);
}

TEST(LogEvent, OversizedRecordOrNameIsRejected) {
  LogEventPrefix buffer;
  Writer out(buffer);
  put_varint(2 * event_bytes_upper, out);
  EXPECT_EQ(log_event_length(out.written()).error().fault, WireFault::too_large);
  const std::string record = log_record_of({.name = std::string(event_name_bytes_max + 1, 'n')});
  EXPECT_EQ(decode_log_event(as_bytes(record)).error().fault, WireFault::too_large);
}

TEST(LogEvent, RecordOfWrongLengthIsRejected) {
  const std::string record = log_record_of({.name = "n", .payload = as_bytes("hi")});
  for (std::size_t bytes = 0; bytes < record.size(); ++bytes) {
    EXPECT_FALSE(decode_log_event(as_bytes(record).first(bytes))) << bytes;
  }
  EXPECT_FALSE(decode_log_event(as_bytes(record + "x")));
  EXPECT_FALSE(decode_log_event(as_bytes("\4\1\1\2n"))) << "the name exceeds the record";
}

}  // namespace
}  // namespace starling
