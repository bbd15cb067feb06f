#include "wire/serf_messages.h"

#include <gtest/gtest.h>

#include "tests/support/serf_json.h"

namespace starling {
namespace {

using test::from_hex;
using test::load_vectors;
using test::recorded_serf_json;
using test::reencode_serf;
using test::serf_json;
using test::to_hex;

// A recording may encode an empty byte string as a0. starling writes c0, as Go does for nil.
bool encodes_deterministically(const std::string& name) {
  return name != "user_event_empty_payload" && name != "query_nobroadcast";
}

TEST(SerfMessages, RoundTripsEveryRecordedBody) {
  std::size_t checked = 0;
  for (const auto& vector : load_vectors("serf.json")["message_bodies"]) {
    const auto name = vector["name"].get<std::string>();
    SCOPED_TRACE(name);
    const auto& decoded = vector["decoded"];
    if (!decoded.contains("type") || decoded["type"] == 2) continue;  // covered by other test files
    auto expected = recorded_serf_json(decoded);
    const bool is_relay = expected["type"] == 9;
    for (const char* form : {"hex", "hex_head"}) {
      if (!vector.contains(form)) continue;
      const auto bytes = from_hex(vector[form].get<std::string>());
      auto actual = serf_json(bytes);
      if (is_relay) {
        EXPECT_EQ(actual["inner"]["type"], 5);  // recorded as a name
        actual["inner"] = expected["inner"];
      }
      EXPECT_EQ(actual, expected);
      if (!encodes_deterministically(name)) continue;
      const bool head = std::string_view(form) == "hex_head";
      const auto style = head ? SignedStyle::signed_form : SignedStyle::unsigned_form;
      EXPECT_EQ(to_hex(reencode_serf(bytes, style)), vector[form].get<std::string>());
    }
    ++checked;
  }
  EXPECT_EQ(checked, 25u);
}

TEST(SerfMessages, RoundTripsEveryLiveMessage) {
  std::size_t checked = 0;
  for (const auto& vector : load_vectors("serf.json")["live_udp"]) {
    if (vector["kind"] != "user message") continue;
    SCOPED_TRACE(vector["serf_hex"].get<std::string>());
    const auto bytes = from_hex(vector["serf_hex"].get<std::string>());
    EXPECT_EQ(serf_json(bytes), recorded_serf_json(vector["decoded"]));
    // Serf 0.9.4 and HEAD encode the one signed field above 127 differently.
    const auto old_form = to_hex(reencode_serf(bytes, SignedStyle::unsigned_form));
    const auto new_form = to_hex(reencode_serf(bytes, SignedStyle::signed_form));
    EXPECT_TRUE(vector["serf_hex"] == old_form || vector["serf_hex"] == new_form);
    ++checked;
  }
  EXPECT_GE(checked, 15u);
}

TEST(SerfMessages, RejectsEveryTruncatedMessage) {
  for (const auto& vector : load_vectors("serf.json")["message_bodies"]) {
    const auto& decoded = vector["decoded"];
    if (!decoded.contains("type") || decoded["type"] == 2 || decoded["type"] == 9) continue;
    SCOPED_TRACE(vector["name"].get<std::string>());
    const auto bytes = from_hex(vector["hex"].get<std::string>());
    for (std::size_t size = 1; size < bytes.size(); ++size) {
      EXPECT_TRUE(serf_json(Bytes(bytes).first(size)).contains("error")) << size;
    }
  }
}

TEST(SerfMessages, AcceptsMissingPruneAndUnknownFields) {
  // {"LTime": 5, "Node": "a", "Zzz": [nil, {1: 2}]}
  const auto body = from_hex("83a54c54696d6505a44e6f6465a161a35a7a7a92c0810102");
  const auto intent = decode_leave_intent(body);
  ASSERT_TRUE(intent);
  EXPECT_EQ(intent->time, LamportTime{5});
  EXPECT_EQ(intent->node, "a");
  EXPECT_FALSE(intent->prune);
}

TEST(SerfMessages, StructsMayBeNilOrArrays) {
  EXPECT_TRUE(decode_leave_intent(from_hex("c0")));
  const auto event_body = from_hex("9407a16ea170c3");
  Scratch scratch;
  const auto event = decode_user_event(event_body, scratch);
  ASSERT_TRUE(event);
  EXPECT_EQ(event->time, LamportTime{7});
  EXPECT_EQ(event->name, "n");
  EXPECT_EQ(as_text(event->payload), "p");
  EXPECT_TRUE(event->coalesce);
  const auto join = decode_join_intent(from_hex("9109"));
  ASSERT_TRUE(join);
  EXPECT_EQ(join->time, LamportTime{9});
}

TEST(SerfMessages, ErrorsNameMessageAndField) {
  const auto wrong = decode_leave_intent(from_hex("81a44e6f646505"));
  ASSERT_FALSE(wrong);
  EXPECT_STREQ(wrong.error().layer, "leave");
  EXPECT_STREQ(wrong.error().field, "Node");
  EXPECT_EQ(wrong.error().fault, WireFault::wrong_type);
  EXPECT_EQ(decode_join_intent({}).error().fault, WireFault::truncated);
  EXPECT_EQ(decode_join_intent(from_hex("81a54c54696d65ff")).error().fault,
            WireFault::out_of_range);
}

TEST(SerfMessages, ListsAreValidatedOnReadAndOnIteration) {
  const auto good = from_hex("93a161c0c40162");
  Reader in(good);
  const BytesList list = read_bytes_list(in);
  ASSERT_TRUE(in.ok());
  EXPECT_EQ(list.size(), 3u);
  std::string items;
  EXPECT_TRUE(list.for_each([&](Bytes item) { items += std::string(as_text(item)) + "|"; }));
  EXPECT_EQ(items, "a||b|");
  EXPECT_FALSE(BytesList(Bytes(good).subspan(1), 4).for_each([](Bytes) {}));

  for (const char* bad : {"9101", "92a161", "ddffffffffa161", "a161", "81a161a162", "91c1"}) {
    const auto bytes = from_hex(bad);
    Reader reader(bytes);
    read_bytes_list(reader);
    EXPECT_FALSE(reader.ok()) << bad;
  }
}

TEST(SerfMessages, EveryTypeHasAText) {
  for (std::uint8_t type = 0; type < 10; ++type) {
    EXPECT_NE(to_text(static_cast<SerfType>(type)), "unknown");
  }
  EXPECT_EQ(to_text(static_cast<SerfType>(10)), "unknown");
}

TEST(SerfMessages, EncodingFailsIfBufferIsTooSmall) {
  std::array<std::byte, 20> buffer;
  Writer out(buffer);
  encode(LeaveIntent{.time = LamportTime{1}, .node = "a-long-enough-name"}, out);
  EXPECT_FALSE(out.ok());
}

}  // namespace
}  // namespace starling
