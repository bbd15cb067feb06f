#include "agent/inspect/decode/log_json.h"

#include <gtest/gtest.h>

#include "wire/extension.h"
#include "wire/messages.h"
#include "wire/serf_messages.h"

namespace starling::agent::decode {
namespace {

using namespace std::string_view_literals;

DescribedMessage described_log(const LogMessage& message) {
  std::array<std::byte, 512> buffer;
  Writer out(buffer);
  encode_log_message(message, out);
  return datagram_message_json(out.written());
}

TEST(LogJson, DataListsWholeEventsAndTheOneThatContinues) {
  const auto shown = described_log(
      LogData{.starts = 2, .first_start = 3, .bytes = as_bytes("end\6\1\7\1nhi\77\0"sv)});
  EXPECT_FALSE(shown.fault);
  EXPECT_EQ(shown.json["first_start"], 3);
  EXPECT_EQ(shown.json["events"].dump(),
            R"([{"time":7,"name":"n","payload":{"bytes":2,"text":"hi"},"coalesce":true,)"
            R"("benchmark":false,"serf_copy":false},)"
            R"({"continues":true,"bytes_here":2,"record_bytes":64}])");
}

TEST(LogJson, AuxiliaryEventShowsItsStamp) {
  const auto shown = described_log(LogData{.bytes = as_bytes("\5\30\7\0\1\20"sv)});
  EXPECT_EQ(shown.json["events"][0]["stamp"].dump(), R"({"kind":16,"hex":"10"})");
  EXPECT_EQ(shown.json["events"][0]["auxiliary"], true);
}

TEST(LogJson, MalformedEventOrMessageIsReported) {
  EXPECT_TRUE(described_log(LogData{.starts = 1, .bytes = as_bytes("\3\0\0\11"sv)}).fault);
  EXPECT_TRUE(log_message_json(as_bytes("\77")).fault);
}

TEST(LogJson, ControlMessagesShowTheirFields) {
  EXPECT_EQ(
      described_log(LogRequest{.log = {0xabULL << 56, 2}, .first = 10, .wanted = as_bytes("\5\1")})
          .json.dump(),
      R"({"type":"log","kind":"request","log":{"sender":"ab00000000000000","run":2},)"
      R"("request":0,"cookie":0,"since_ms":4294967295,"first":10,"wanted":2,"packets":[10,12,18]})");
  EXPECT_EQ(described_log(LogAck{.complete = 4}).json["complete"], 4);
  EXPECT_EQ(described_log(LogStatus{.head = {5, 6}}).json["head"]["event"], 6);
  EXPECT_EQ(described_log(LogReport{.delivered = 7}).json["delivered"], 7);
  EXPECT_EQ(described_log(LogData{.repair = true}).json["repair"], true);
}

TEST(FieldsJson, DirectMessageShowsItsContent) {
  const auto content_of = [](std::string_view content) {
    const std::string message = encode_fields(
        std::tuple(extension_message_type,
                   ExtensionMessage{.body = DirectMessageFrame{.content = as_bytes(content)}}));
    return datagram_message_json(as_bytes(message)).json["content"].dump();
  };
  EXPECT_EQ(content_of("\24\0\0\0\7\0"sv),
            R"({"bytes":6,"message":"kv","kind":"taken","token":7,"full":false})");
  EXPECT_EQ(content_of("\24"), R"({"bytes":1,"hex":"14"})");
}

TEST(LogJson, HeadIsShownInNoticeAndInSerfCopy) {
  std::array<std::byte, 128> head_buffer, parts_buffer, event_buffer;
  Writer head(head_buffer), parts(parts_buffer), event(event_buffer);
  write_fields(LogHead{.epoch = 9}, head);
  EXPECT_EQ(described_log(LogNotice{{.epoch = 9}}).json["end"]["epoch"], 9);
  put_event_part(EventPart::log, head.written(), parts);
  event.u8(static_cast<std::uint8_t>(MessageType::user));
  encode(UserEvent{.name = "n", .parts = parts.written()}, event);
  EXPECT_NE(datagram_message_json(event.written()).json.dump().find(R"("epoch":9)"),
            std::string::npos);
}

}  // namespace
}  // namespace starling::agent::decode
