#include "agent/api/rpc/messages.h"

#include <fstream>

#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include "agent/api/rpc/members_decoder.h"
#include "node/member/mirror/tag_sets.h"
#include "tests/agent/cli/replay.h"
#include "wire/value_scanner.h"

namespace starling::agent {
namespace {

using cli::from_hex;

// Splits a stream into its msgpack values.
std::vector<std::string> values_of(std::string_view stream) {
  std::vector<std::string> values;
  while (!stream.empty()) {
    ValueScanner scanner;
    const auto taken = scanner.scan(as_bytes(stream));
    if (!taken || !scanner.complete()) {
      ADD_FAILURE() << "not a whole number of values";
      break;
    }
    values.emplace_back(stream.substr(0, *taken));
    stream.remove_prefix(*taken);
  }
  return values;
}

template <class Request>
std::string encoded(const Request& request) {
  std::string out;
  append(out, request);
  return out;
}

template <class Request>
void expect_round_trip(const std::string& bytes) {
  Request request;
  ASSERT_TRUE(decode_into(as_bytes(bytes), request));
  EXPECT_EQ(nlohmann::json::from_msgpack(encoded(request)), nlohmann::json::from_msgpack(bytes));
}

// Every request recorded from Serf's CLI is decoded and re-encoded with the same content.
TEST(RpcMessages, RecordedRequestsRoundTrip) {
  std::ifstream file(STARLING_SOURCE_DIR "/tests/vectors/serf-rpc.json");
  const nlohmann::json all = nlohmann::json::parse(file);
  std::map<std::string, int> seen;
  for (const nlohmann::json& exchange : all["exchanges"]) {
    if (!exchange.contains("request_stream_hex")) continue;
    const auto values = values_of(from_hex(exchange["request_stream_hex"]));
    for (std::size_t i = 0; i < values.size(); ++i) {
      RequestHeader header;
      ASSERT_TRUE(decode_into(as_bytes(values[i]), header));
      EXPECT_EQ(encoded(header), values[i]);
      ++seen[header.command];
      const std::string body = i + 1 < values.size() ? values[i + 1] : "";
      if (header.command == "handshake")
        expect_round_trip<HandshakeRequest>(body);
      else if (header.command == "auth")
        expect_round_trip<AuthRequest>(body);
      else if (header.command == "event")
        expect_round_trip<EventRequest>(body);
      else if (header.command == "force-leave")
        expect_round_trip<ForceLeaveRequest>(body);
      else if (header.command == "join")
        expect_round_trip<JoinRequest>(body);
      else if (header.command == "members-filtered")
        expect_round_trip<MembersFilteredRequest>(body);
      else if (header.command == "tags")
        expect_round_trip<TagsRequest>(body);
      else if (header.command == "stream")
        expect_round_trip<StreamRequest>(body);
      else if (header.command == "monitor")
        expect_round_trip<MonitorRequest>(body);
      else if (header.command == "stop")
        expect_round_trip<StopRequest>(body);
      else if (header.command == "get-coordinate")
        expect_round_trip<CoordinateRequest>(body);
      else if (header.command == "install-key" || header.command == "use-key" ||
               header.command == "remove-key")
        expect_round_trip<KeyRequestBody>(body);
      else if (header.command == "members" || header.command == "stats" ||
               header.command == "leave" || header.command == "list-keys")
        continue;
      ++i;
    }
  }
  for (const char* command :
       {"handshake", "auth", "event", "force-leave", "join", "members-filtered", "tags", "stream",
        "monitor", "stop", "get-coordinate", "install-key", "use-key", "remove-key", "list-keys"}) {
    EXPECT_GT(seen[command], 0) << command;
  }
}

// Member lists and statistics recorded from Serf agents are decoded and re-encoded.
TEST(RpcMessages, RecordedResponseBodiesRoundTrip) {
  std::ifstream file(STARLING_SOURCE_DIR "/tests/vectors/serf-rpc.json");
  const nlohmann::json all = nlohmann::json::parse(file);
  int lists = 0;
  int statistics = 0;
  int coordinates = 0;
  int outcomes = 0;
  for (const nlohmann::json& exchange : all["exchanges"]) {
    if (!exchange.contains("response_stream_hex")) continue;
    for (const std::string& value : values_of(from_hex(exchange["response_stream_hex"]))) {
      const nlohmann::json content = nlohmann::json::from_msgpack(value);
      if (content.contains("Members")) {
        MembersDecoder decoder;
        MemberEventRecord record;
        Bytes body = as_bytes(value);
        ASSERT_TRUE(decoder.feed(
            body, [&](MemberInfo&& member) { record.members.push_back(std::move(member)); }));
        ASSERT_TRUE(decoder.complete());
        std::string again;
        append(again, record);
        EXPECT_EQ(nlohmann::json::from_msgpack(again)["Members"], content["Members"]);
        ++lists;
      } else if (content.contains("runtime")) {
        const auto stats = decode_stats(as_bytes(value));
        ASSERT_TRUE(stats);
        std::string again;
        append_stats(again, *stats);
        EXPECT_EQ(nlohmann::json::from_msgpack(again), content);
        ++statistics;
      } else if (content.contains("Coord")) {
        const auto known = decode_coordinate(as_bytes(value));
        ASSERT_TRUE(known);
        EXPECT_EQ(known->has_value(), content["Ok"].get<bool>());
        std::string again;
        append_coordinate(again, *known);
        EXPECT_EQ(again, value) << "bit for bit";
        ++coordinates;
      } else if (content.contains("NumErr")) {
        auto outcome = decode_as<KeyOutcome>(as_bytes(value));
        ASSERT_TRUE(outcome);
        if (content["Keys"].is_null()) outcome->keys.reset();  // read as an empty map
        std::string again;
        append(again, *outcome);
        EXPECT_EQ(nlohmann::json::from_msgpack(again), content);
        ++outcomes;
      }
    }
  }
  EXPECT_GT(lists, 3);
  EXPECT_GT(statistics, 1);
  EXPECT_GT(coordinates, 5);
  EXPECT_GT(outcomes, 5);
}

// Pins the encoding, which clients and agents of all releases must share.
TEST(RpcMessages, EncodingIsStable) {
  const std::vector<std::pair<std::string, std::string>> all{
      {encoded(RequestHeader{.command = "stop", .sequence = 300}),
       "82a7436f6d6d616e64a473746f70a3536571cd012c"},
      {encoded(HandshakeRequest{.version = 1}), "81a756657273696f6e01"},
      {encoded(AuthRequest{.key = "k"}), "81a7417574684b6579a16b"},
      {encoded(EventRequest{.name = "e", .payload = "p", .coalesce = true}),
       "83a8436f616c65736365c3a44e616d65a165a75061796c6f6164c40170"},
      {encoded(EventRequest{.name = "e", .payload = {}, .coalesce = false}),
       "83a8436f616c65736365c2a44e616d65a165a75061796c6f6164c0"},
      {encoded(ForceLeaveRequest{.node = "n", .prune = true}), "82a44e6f6465a16ea55072756e65c3"},
      {encoded(JoinRequest{.existing = {"a", "b"}, .replay = true}),
       "82a84578697374696e6792a161a162a65265706c6179c3"},
      {encoded(JoinRequest{.existing = {}, .replay = false}),
       "82a84578697374696e6790a65265706c6179c2"},
      {encoded(MembersFilteredRequest{.name = "n", .status = "alive", .tags = {{"k", "v"}}}),
       "83a44e616d65a16ea6537461747573a5616c697665a45461677381a16ba176"},
      {encoded(TagsRequest{.tags = {{"k", "v"}}, .delete_tags = {}}),
       "82aa44656c65746554616773c0a45461677381a16ba176"},
      {encoded(TagsRequest{.tags = {}, .delete_tags = {"x"}}),
       "82aa44656c6574655461677391a178a45461677380"},
      {encoded(HostMemberRequest{.name = "n", .tags = {{"k", "v"}}, .advertise = "a"}),
       "83a9416476657274697365a161a44e616d65a16ea45461677381a16ba176"},
      {encoded(HostMemberRequest{.name = "n", .tags = {}, .advertise = "", .pid = 4711}),
       "84a9416476657274697365a0a44e616d65a16ea3506964cd1267a45461677380"},
      {encoded(UnhostMemberRequest{.name = "n"}), "81a44e616d65a16e"},
      {encoded(MemberTagsRequest{.member = "m", .tags = {}, .delete_tags = {}}),
       "83aa44656c6574655461677390a64d656d626572a16da45461677380"},
      {encoded(MemberTagsRequest{.member = "m", .tags = {{"k", "v"}}, .delete_tags = {"x"}}),
       "83aa44656c6574655461677391a178a64d656d626572a16da45461677381a16ba176"},
      {encoded(KeyRequestBody{.key = "MTIz"}), "81a34b6579a44d54497a"},
      {encoded(QueryRequest{.name = "q", .payload = {}, .nodes = {}, .tags = {}}),
       "87ab46696c7465724e6f646573c0aa46696c74657254616773c0a44e616d65a171a750"
       "61796c6f6164c0ab52656c6179466163746f7200aa5265717565737441636bc2a75469"
       "6d656f757400"},
      {encoded(QueryRequest{.name = "q",
                            .payload = "p",
                            .nodes = {"n"},
                            .tags = Tags{{"k", "v"}},
                            .timeout_ns = 1'000'000'000,
                            .relay_factor = 200,
                            .want_acks = true}),
       "87ab46696c7465724e6f64657391a16eaa46696c7465725461677381a16ba176a44e61"
       "6d65a171a75061796c6f6164c40170ab52656c6179466163746f72ccc8aa5265717565"
       "737441636bc3a754696d656f7574ce3b9aca00"},
      {encoded(RespondRequest{.id = 7, .payload = "p"}), "82a2494407a75061796c6f6164c40170"},
      {encoded(StreamRequest{.type = "*"}), "81a454797065a12a"},
      {encoded(MonitorRequest{.log_level = "INFO"}), "81a84c6f674c6576656ca4494e464f"},
      {encoded(StopRequest{.stop = 70000}), "81a453746f70ce00011170"},
      {encoded(CoordinateRequest{.node = "n"}), "81a44e6f6465a16e"},
      {encoded(ExplainRequest{.node = "n"}), "81a44e6f6465a16e"},
      {encoded(TraceEventRequest{.name = "n", .sample = 5}), "82a44e616d65a16ea653616d706c6505"},
      {encoded(KvRequest{.operation = "get", .key = "k"}),
       "85a34b6579a16ba24f70a3676574a55374616c65c2a354544c00a556616c7565c0"},
      {encoded(ResponseHeader{.error = "no", .sequence = 5'000'000'000}),
       "82a54572726f72a26e6fa3536571cf000000012a05f200"},
      {encoded(UserEventRecord{.time = 5, .name = "n", .payload = "p", .coalesce = true}),
       "85a8436f616c65736365c3a54576656e74a475736572a54c54696d6505a44e616d65a1"
       "6ea75061796c6f6164c40170"},
      {encoded(QueryEventRecord{.id = 1, .time = 5, .name = "n", .payload = ""}),
       "85a54576656e74a57175657279a2494401a54c54696d6505a44e616d65a16ea7506179"
       "6c6f6164c0"},
      {encoded(QueryRecord{.from = "f", .payload = "", .type = "ack"}),
       "83a446726f6da166a75061796c6f6164c0a454797065a361636b"},
      {encoded(KeyOutcome{.keys = std::map<std::string, std::uint64_t>{{"k", 2}},
                          .messages = {{"a", "b"}},
                          .num_err = 1,
                          .num_nodes = 300,
                          .num_resp = 3}),
       "85a44b65797381a16b02a84d6573736167657381a161a162a64e756d45727201a84e75"
       "6d4e6f646573cd012ca74e756d5265737003"},
      {encoded(KeyOutcome{}),
       "85a44b657973c0a84d6573736167657380a64e756d45727200a84e756d4e6f64657300"
       "a74e756d5265737000"},
      {encoded(MemberEventRecord{.event = "member-join",
                                 .members = {{.name = "m",
                                              .address = IpAddress::v4(127, 0, 0, 1),
                                              .port = 7946,
                                              .tags = {{"k", "v"}},
                                              .status = "alive",
                                              .versions = {1, 5, 2, 2, 5, 4}}}}),
       "82a54576656e74ab6d656d6265722d6a6f696ea74d656d62657273918ba441646472c4"
       "047f000001ab44656c656761746543757204ab44656c65676174654d617805ab44656c"
       "65676174654d696e02a44e616d65a16da4506f7274cd1f0aab50726f746f636f6c4375"
       "7202ab50726f746f636f6c4d617805ab50726f746f636f6c4d696e01a6537461747573"
       "a5616c697665a45461677381a16ba176"},
      {encoded(JoinResponseBody{300}), "81a34e756dcd012c"},
      {encoded(LogRecord{"line"}), "81a34c6f67a46c696e65"},
  };
  for (const auto& [message, bytes] : all) EXPECT_EQ(message, from_hex(bytes)) << bytes;
}

TEST(RpcMessages, IncrementalListMatchesRecordList) {
  const Tags tags{{"role", "web"}, {"dc", "east"}};
  const std::string encoded_tags = encode_tags(tags);
  const Endpoint endpoint{IpAddress::v4(127, 0, 0, 1), 7946};
  MemberEventRecord record{.event = "member-join", .members = {}};
  std::string list;
  append_members_header(list, 3);
  for (const char* name : {"a", "b", "c"}) {
    append(list, MemberView{.name = name,
                            .endpoint = endpoint,
                            .status = MemberStatus::leaving,
                            .versions = {},
                            .tags = encoded_tags});
    record.members.push_back({.name = name,
                              .address = endpoint.address,
                              .port = endpoint.port,
                              .tags = tags,
                              .status = "leaving",
                              .versions = {}});
  }
  EXPECT_EQ(nlohmann::json::from_msgpack(list)["Members"],
            nlohmann::json::from_msgpack(encoded(record))["Members"]);
}

TEST(RpcMessages, ExtensionRequestsRoundTrip) {
  const HostMemberRequest host{.name = "n", .tags = {{"a", "b"}}, .advertise = "10.0.0.1"};
  HostMemberRequest host_again;
  ASSERT_TRUE(decode_into(as_bytes(encoded(host)), host_again));
  EXPECT_EQ(host_again.name, host.name);
  EXPECT_EQ(host_again.tags, host.tags);
  EXPECT_EQ(host_again.advertise, host.advertise);
  UnhostMemberRequest unhost;
  ASSERT_TRUE(decode_into(as_bytes(encoded(UnhostMemberRequest{.name = "n"})), unhost));
  EXPECT_EQ(unhost.name, "n");
  const MemberTagsRequest tags{.member = "n", .tags = {{"a", "b"}}, .delete_tags = {"c", "d"}};
  MemberTagsRequest tags_again;
  ASSERT_TRUE(decode_into(as_bytes(encoded(tags)), tags_again));
  EXPECT_EQ(tags_again.member, tags.member);
  EXPECT_EQ(tags_again.tags, tags.tags);
  EXPECT_EQ(tags_again.delete_tags, tags.delete_tags);
  EXPECT_FALSE(decode_into(as_bytes("\x81\xa4Name\x05"), unhost));
}

TEST(RpcMessages, HeaderKeepsAbsentFields) {
  RequestHeader header{.command = "members", .sequence = 77};
  ASSERT_TRUE(decode_into(as_bytes("\x81\xa5"
                                   "Extra\x01"),
                          header));
  EXPECT_EQ(header.command, "members");
  EXPECT_EQ(header.sequence, 77U);
  ASSERT_TRUE(decode_into(as_bytes("\x81\xa3"
                                   "Seq\x4e"),
                          header));
  EXPECT_EQ(header.command, "members");
  EXPECT_EQ(header.sequence, 78U);
}

TEST(RpcMessages, PayloadNilAndEmptyDiffer) {
  EXPECT_EQ(
      nlohmann::json::from_msgpack(encoded(EventRequest{.name = "x", .payload = {}}))["Payload"],
      nlohmann::json());
  EXPECT_TRUE(
      nlohmann::json::from_msgpack(encoded(EventRequest{.name = "x", .payload = ""}))["Payload"]
          .is_binary());
}

TEST(RpcMessages, TagFiltersAreBounded) {
  MembersFilteredRequest request;
  while (request.tags.size() < 4'096) request.tags[std::to_string(request.tags.size())];
  EXPECT_TRUE(decode_as<MembersFilteredRequest>(as_bytes(encoded(request))));
  request.tags["one more"];
  EXPECT_FALSE(decode_as<MembersFilteredRequest>(as_bytes(encoded(request))));
}

TEST(RpcMessages, WrongTypesAreErrors) {
  EventRequest event;
  EXPECT_FALSE(decode_into(as_bytes("\x05"), event));
  EXPECT_FALSE(decode_into(as_bytes("\x81\xa4"
                                    "Name\x05"),
                           event));
  JoinRequest join;
  EXPECT_FALSE(decode_into(as_bytes("\x81\xa8"
                                    "Existing\xdd\xff\xff\xff\xff"),
                           join));
  RequestHeader header;
  EXPECT_FALSE(decode_into(as_bytes("\xc1"), header));
  TagsRequest tags;
  EXPECT_FALSE(decode_into(as_bytes("\x81\xa4"
                                    "Tags\xdf\xff\xff\xff\xff\xa1"
                                    "a"),
                           tags));
}

}  // namespace
}  // namespace starling::agent
