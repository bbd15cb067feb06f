#include "node/kv/kv_messages.h"

#include <gtest/gtest.h>

#include <vector>

#include "tests/support/field_table.h"

namespace starling::kv {
namespace {

class KvMessages : public testing::Test {
 protected:
  Bytes written() {
    EXPECT_TRUE(out_.ok());
    return out_.written();
  }
  WireFault fault() {
    const auto message = MapEntries::read(written());
    EXPECT_FALSE(message);
    return message ? WireFault{} : message.error().fault;
  }

  std::array<std::byte, direct_message_bytes_max> buffer_{};
  Writer out_{buffer_};
};

TEST_F(KvMessages, AreSpecified) {
  EXPECT_EQ(test::missing_field_table<KvMessage>(), "");
}

TEST_F(KvMessages, OmitAnAbsentToken) {
  write_fields(KvMessage{MapState{{Awaits::file, 7}}}, out_);
  EXPECT_EQ(written().size(), 18U);
  EXPECT_EQ(written()[0], static_cast<std::byte>(DirectMessageKind::kv_state));
  out_.u32(5);
  EXPECT_EQ(std::get<MapState>(read_message<KvMessage>(written()).value().body).token, 5U);
  buffer_[21] = {};
  EXPECT_EQ(read_message<KvMessage>(written()).error().fault, WireFault::out_of_range);
}

TEST_F(KvMessages, CarryEntries) {
  const std::string longest(map_value_bytes_max, 'v');
  const std::vector<MapEntry> entries{
      {.key = "a", .value = "", .writer = "one", .timestamp = Timestamp{1}},
      {.key = "b", .writer = "", .timestamp = key_versions_max, .deleted = true},
      {.key = "d", .value = "v", .lifetime = lifetime_max},
      {.key = "e", .deleted = true, .lifetime = std::chrono::microseconds(1)},
      {.key = "c", .value = longest, .writer = "two", .timestamp = Timestamp{3}}};
  for (const MapEntry& entry : entries) put_map_entry(entry, out_);
  const auto message = MapEntries::read(written()).value();
  std::vector<MapEntry> read;
  message.for_each([&](const MapEntry& entry) { read.push_back(entry); });
  EXPECT_EQ(read, entries);
  EXPECT_TRUE(std::ranges::equal(read, entries, {}, &MapEntry::lifetime, &MapEntry::lifetime));
}

TEST_F(KvMessages, FitTheLargestEntry) {
  const std::string key(map_key_bytes_max, 'k'), value(map_value_bytes_max, 'v');
  const std::string writer(map_entry_bytes_max - key.size() - value.size(), 'w');
  write_fields(KvMessage{PullStep{.body = PageResponse{}}}, out_);
  put_map_entry({.key = key, .value = value, .writer = writer}, out_);
  EXPECT_TRUE(out_.ok());
  EXPECT_TRUE(MapEntries::read(out_.written().subspan(KvMessage::page_header_bytes)));
}

TEST_F(KvMessages, RejectInvalidEntries) {
  const auto fault_of = [&](const MapEntry& entry) {
    out_.rewind(0);
    put_map_entry(entry, out_);
    return fault();
  };
  const std::string key(map_key_bytes_max + 1, 'k'), value(map_value_bytes_max + 1, 'v');
  const std::string writer(200, 'w');
  EXPECT_EQ(fault_of({.key = ""}), WireFault::out_of_range);
  EXPECT_EQ(fault_of({.key = "k", .timestamp = Timestamp{to_number(key_versions_max) + 1}}),
            WireFault::out_of_range);
  EXPECT_EQ(fault_of({.key = "k", .lifetime = 2 * lifetime_max}), WireFault::out_of_range);
  EXPECT_EQ(fault_of({.key = key}), WireFault::too_large);
  EXPECT_EQ(fault_of({.key = "k", .value = value}), WireFault::too_large);
}

TEST_F(KvMessages, RejectTruncatedEntries) {
  put_map_entry({.key = "key", .value = "value", .writer = "writer"}, out_);
  const Bytes whole = written();
  for (std::size_t size = 1; size < whole.size(); ++size) {
    EXPECT_FALSE(MapEntries::read(whole.first(size))) << size;
  }
}

}  // namespace
}  // namespace starling::kv
