#include "wire/log_messages.h"

#include <gtest/gtest.h>

#include <vector>
#include "tests/support/field_table.h"

namespace starling {
namespace {

constexpr LogId sample_log{.sender = 0x0102'0304'0506'0708, .run = 9};
constexpr std::uint64_t u48_max = (std::uint64_t{1} << 48) - 1;

std::vector<std::byte> log_bytes(const LogMessage& message) {
  std::vector<std::byte> buffer(2'048);
  Writer out(buffer);
  encode_log_message(message, out);
  buffer.resize(out.size());
  return buffer;
}

Decoded<LogMessage> decode_log_bytes(Bytes message) {
  return decode_log_message(message.subspan(1));
}

// One message of each kind, with a distinct value in each field.
std::vector<LogMessage> sample_log_messages() {
  return {LogData{sample_log,
                  1,
                  {u48_max - 1, 2},
                  0,
                  0,
                  3,
                  true,
                  false,
                  true,
                  true,
                  false,
                  4,
                  5,
                  6,
                  7,
                  8,
                  9,
                  {}},
          LogAck{sample_log, 1, u48_max, {2, as_bytes("\2")}},
          LogRequest{sample_log, 1, SyncCookie{2}, 3, u48_max, {}},
          LogStatus{sample_log, 1, SyncCookie{2}, 3, {4, 5}, {6, u48_max}},
          LogReport{sample_log, 1, u48_max, true, 7},
          LogNotice{{sample_log, 1, {2, 3}, 4}, SyncCookie{5}},
          LogOffer{{sample_log, 1, {2, 3}, 4}, SyncCookie{5}},
          LogReceipt{sample_log, SyncCookie{1}, 2, u48_max},
          LogProbe{sample_log, 1, u48_max},
          LogConflict{sample_log, u48_max}};
}

TEST(LogMessages, EveryKindRoundTripsAndRejectsTruncation) {
  for (const LogMessage& message : sample_log_messages()) {
    const std::vector<std::byte> bytes = log_bytes(message);
    const auto decoded = decode_log_bytes(bytes);
    ASSERT_TRUE(decoded) << message.index();
    EXPECT_EQ(log_bytes(*decoded), bytes);
    for (std::size_t size = 1; size < bytes.size(); ++size) {
      EXPECT_FALSE(decode_log_bytes(Bytes(bytes).first(size))) << message.index() << " " << size;
    }
  }
}

TEST(LogMessages, AckMatchesTheDocumentedLayout) {
  const std::vector<std::byte> bytes = log_bytes(LogAck{sample_log, 0x0a0b, 12, {13}});
  ASSERT_EQ(bytes.size(), log_ack_bytes);
  EXPECT_EQ(bytes[0], std::byte{log_message_type});
  EXPECT_EQ(as_text(Bytes(bytes).subspan(1)),
            std::string_view("\1\1\2\3\4\5\6\7\10\0\0\0\11\12\13\0\0\0\0\0\14\0\0\0\0\0\15\0", 28));
}

TEST(LogMessages, DataHeaderHasFixedSize) {
  EXPECT_EQ(log_bytes(LogData{}).size(), log_data_header_bytes);
  EXPECT_EQ(log_bytes(sample_log_messages().front()).size(), log_data_header_bytes);
}

TEST(LogMessages, DataWithStartsOutsideItsBytesIsRejected) {
  const auto valid = [](std::uint16_t starts, std::uint16_t first_start) {
    const LogData data{.starts = starts, .first_start = first_start, .bytes = as_bytes("1234")};
    return decode_log_bytes(log_bytes(data)).has_value();
  };
  EXPECT_TRUE(valid(1, 3));
  EXPECT_TRUE(valid(0, 4));
  EXPECT_FALSE(valid(1, 4));
  EXPECT_FALSE(valid(2, 3));
  EXPECT_FALSE(valid(0, 5));
  EXPECT_TRUE(valid(0, 3)) << "an auxiliary event starts";
}

TEST(LogMessages, PacketWhoseEndHasNoEncodingIsInvalid) {
  constexpr std::uint64_t last = (std::uint64_t{1} << 48) - 1;
  const auto valid = [](LogPosition position) {
    return LogData{.position = position, .starts = 1, .bytes = as_bytes("1")}.valid();
  };
  EXPECT_TRUE(valid({last - 1, last - 1}));
  EXPECT_FALSE(valid({last, 0}));
  EXPECT_FALSE(valid({0, last}));
}

TEST(LogMessages, InvalidKindBitmapOrSurplusIsRejected) {
  EXPECT_EQ(decode_log_message(as_bytes("\77")).error().fault, WireFault::unsupported);
  const std::vector<std::byte> wanted(LogRequest::wanted_bytes_max + 1);
  EXPECT_TRUE(decode_log_bytes(log_bytes(LogRequest{.wanted = Bytes(wanted).subspan(1)})));
  EXPECT_EQ(decode_log_bytes(log_bytes(LogRequest{.wanted = wanted})).error().fault,
            WireFault::too_large);
  std::vector<std::byte> surplus = log_bytes(LogAck{});
  surplus.emplace_back();
  EXPECT_EQ(decode_log_bytes(surplus).error().fault, WireFault::malformed);
}

TEST(LogMessages, SubjectIsTheSender) {
  for (const LogMessage& message : sample_log_messages()) {
    const std::vector<std::byte> bytes = log_bytes(message);
    EXPECT_EQ(log_message_subject(bytes), sample_log);
    EXPECT_FALSE(log_message_subject(Bytes(bytes).first(5)).sender);
  }
}

TEST(LogMessages, MatchesItsSpecification) {
  EXPECT_EQ((test::missing_field_table<LogMessage, LogId, LogPosition, LogHead, LogOrigin,
                                       RevertSample, TransportAck>()),
            "");
}

}  // namespace
}  // namespace starling
