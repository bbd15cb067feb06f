#include "agent/inspect/decode/message_json.h"

#include <gtest/gtest.h>

#include "wire/push_pull.h"
#include "wire/sync.h"
#include "wire/sync_records.h"

namespace starling::agent::decode {
namespace {

std::vector<std::byte> push_pull(Bytes user_state) {
  std::vector<std::byte> buffer(4096);
  Writer out(buffer);
  encode(PushPullHeader{.nodes = 1,
                        .user_state_bytes = static_cast<std::int64_t>(user_state.size()),
                        .join = true},
         out, SignedStyle::signed_form);
  const std::array<std::byte, 6> versions = encode_versions(Versions{});
  encode(NodeState{.name = "a",
                   .address = as_bytes("\x0a\x01\x01\x01"),
                   .port = 7946,
                   .incarnation = Incarnation{2},
                   .state = 2,
                   .versions = versions},
         out);
  out.put(user_state);
  buffer.resize(out.size());
  return buffer;
}

template <class Message>
std::vector<std::byte> sync_message(const Message& message) {
  std::vector<std::byte> buffer(sync_message_bytes_max);
  Writer out(buffer);
  encode(SyncMessage{.id = 7, .body = message}, out);
  buffer.resize(out.size());
  return buffer;
}

TEST(MessageJson, SyncMessagesShowTheirDeclaredFields) {
  const std::array<std::byte, 2 * PageRequest::known_bytes> known{};
  EXPECT_EQ(
      datagram_message_json(sync_message(PageRequest{{3, 4}, known})).json.dump(),
      R"({"type":"sync","cookie":0,"id":7,"kind":"page_request","first":3,"last":4,"known":2})");
  EXPECT_EQ(datagram_message_json(sync_message(SumsResponse{{5, 6}})).json["sums"][1], 6);
}

TEST(MessageJson, SyncRecordsAreCounted) {
  std::vector<std::byte> rows(512);
  Writer out(rows);
  SyncRecordWriter writer(out);
  for (const std::string_view name : {"a", "b", "c"}) ASSERT_TRUE(writer.add({.name = name}));
  rows.resize(out.size());
  const auto whole = datagram_message_json(sync_message(PageResponse{.entries = rows}));
  EXPECT_FALSE(whole.fault);
  EXPECT_EQ(whole.json["entries"], 3);
  rows.pop_back();
  EXPECT_TRUE(datagram_message_json(sync_message(PageResponse{.entries = rows})).fault);
  EXPECT_TRUE(datagram_message_json(std::vector{std::byte{sync_message_type}}).fault);
}

TEST(MessageJson, DecodesLivenessHelloOnStream) {
  std::vector<std::byte> message(17, std::byte{1});
  message[0] = std::byte{85};
  const DescribedMessage described = stream_message_json(message);
  EXPECT_FALSE(described.fault);
  EXPECT_EQ(described.json["type"], "liveness");
  EXPECT_TRUE(stream_message_json(Bytes(message).first(9)).fault);
}

TEST(MessageJson, CountsBytesAfterPushPull) {
  auto message = push_pull(as_bytes("state"));
  message.push_back(std::byte{0});
  const DescribedMessage described = stream_message_json(message);
  EXPECT_FALSE(described.fault);
  EXPECT_EQ(described.surplus_bytes, 1U);
  EXPECT_EQ(described.json["nodes"].dump(),
            R"([{"Name":"a","Addr":"10.1.1.1","Port":7946,"Meta":{"bytes":0},"Incarnation":2,)"
            R"("State":"dead","Vsn":[1,5,2,2,5,5]}])");
  EXPECT_EQ(described.json["user_state"]["text"], "state");
}

TEST(MessageJson, EveryCutOfAStreamMessageIsTruncated) {
  const auto message = push_pull(as_bytes("state"));
  for (std::size_t size = 0; size < message.size(); ++size) {
    const DescribedMessage described = stream_message_json(Bytes(message).first(size));
    ASSERT_TRUE(described.fault) << size;
    EXPECT_EQ(described.fault->fault, WireFault::truncated) << size;
    EXPECT_LE(described.fault->offset, size) << size;
  }
}

TEST(MessageJson, RejectsOutOfRangeLengths) {
  std::array<std::byte, 64> buffer;
  Writer out(buffer);
  encode(UserHeader{.bytes = -1}, out, SignedStyle::signed_form);
  EXPECT_EQ(stream_message_json(out.written()).fault->fault, WireFault::out_of_range);
  out.rewind(0);
  encode(PushPullHeader{.nodes = 1 << 30}, out, SignedStyle::signed_form);
  EXPECT_EQ(stream_message_json(out.written()).fault->field, std::string("Nodes"));
}

TEST(MessageJson, RejectsTypesOfTheOtherTransport) {
  EXPECT_EQ(datagram_message_json(as_bytes("\x06\x80")).fault->fault, WireFault::unsupported);
  EXPECT_EQ(stream_message_json(as_bytes("\x03\x80")).fault->fault, WireFault::unsupported);
}

}  // namespace
}  // namespace starling::agent::decode
