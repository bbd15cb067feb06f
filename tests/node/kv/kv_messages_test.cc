#include "node/kv/kv_messages.h"

#include <gtest/gtest.h>

#include <vector>

namespace starling::kv {
namespace {

class KvMessages : public testing::Test {
 protected:
  Bytes written() {
    EXPECT_TRUE(out_.ok());
    return out_.written();
  }
  template <class Kind>
  Kind decoded() {
    const auto message = decode_kv_message(written());
    EXPECT_TRUE(message);
    return message ? std::get<Kind>(*message) : Kind{};
  }
  WireFault fault() {
    const auto message = decode_kv_message(written());
    EXPECT_FALSE(message);
    return message ? WireFault{} : message.error().fault;
  }

  std::array<std::byte, direct_message_bytes_max> buffer_{};
  Writer out_{buffer_};
};

TEST_F(KvMessages, CarrySums) {
  put_map_sums(
      {.is_request = true, .is_ready = true, .total = 7, .history = HistoryId{3}, .parts = {}},
      out_);
  EXPECT_EQ(written().size(), 18U);
  const auto request = decoded<MapSums>();
  EXPECT_TRUE(request.is_request);
  EXPECT_TRUE(request.is_ready);
  EXPECT_EQ(request.total, 7U);
  EXPECT_EQ(request.history, HistoryId{3});
  EXPECT_FALSE(request.parts);

  out_.rewind(0);
  MapParts parts{};
  parts[63] = 9;
  put_map_sums({.total = 9, .parts = parts}, out_);
  EXPECT_FALSE(decoded<MapSums>().is_request);
  EXPECT_EQ(decoded<MapSums>().parts, parts);
  out_.u8(0);
  EXPECT_EQ(fault(), WireFault::malformed);
}

TEST_F(KvMessages, CarryKeyVersions) {
  const std::vector<KeyVersion> versions{{KeyNumber{5}, Timestamp{50}, 1},
                                         {KeyNumber{9}, Timestamp{40}, 2}};
  begin_kv_message(DirectMessageKind::key_versions, true, out_);
  put_map_range({KeyNumber{1}, KeyNumber{4}}, {}, out_);
  put_map_range({KeyNumber{5}, KeyNumber{9}}, versions, out_);
  const auto message = decoded<KeyVersions>();
  EXPECT_TRUE(message.full);
  std::vector<MapRange> ranges;
  message.for_each([&](const MapRange& range) { ranges.push_back(range); });
  ASSERT_EQ(ranges.size(), 2U);
  EXPECT_EQ(ranges[0].size(), 0U);
  EXPECT_EQ(ranges[0].keys.to, KeyNumber{4});
  ASSERT_EQ(ranges[1].size(), 2U);
  EXPECT_EQ(ranges[1][0], versions[0]);
  EXPECT_EQ(ranges[1][1], versions[1]);
}

TEST_F(KvMessages, RejectUnorderedRanges) {
  const auto fault_of = [&](auto... ranges) {
    out_.rewind(0);
    begin_kv_message(DirectMessageKind::key_versions, false, out_);
    (put_map_range(ranges.first, ranges.second, out_), ...);
    return fault();
  };
  using Range = std::pair<KeyRange, std::vector<KeyVersion>>;
  const KeyRange keys{KeyNumber{5}, KeyNumber{9}};
  EXPECT_EQ(fault_of(Range{{KeyNumber{9}, KeyNumber{5}}, {}}), WireFault::malformed);
  EXPECT_EQ(fault_of(Range{keys, {}}, Range{keys, {}}), WireFault::malformed);
  EXPECT_EQ(fault_of(Range{keys, {{.number = KeyNumber{4}}}}), WireFault::malformed);
  EXPECT_EQ(fault_of(Range{keys, {{.number = KeyNumber{10}}}}), WireFault::malformed);
  EXPECT_EQ(fault_of(Range{keys, {{.number = KeyNumber{7}}, {.number = KeyNumber{6}}}}),
            WireFault::malformed);
}

TEST_F(KvMessages, ComputeHowManyVersionsFit) {
  begin_kv_message(DirectMessageKind::key_versions, false, out_);
  const std::vector<KeyVersion> versions(key_versions_in(out_.space()).value());
  EXPECT_EQ(versions.size(), 59U);
  put_map_range({KeyNumber{0}, KeyNumber{0}}, versions, out_);
  EXPECT_TRUE(out_.ok());
  EXPECT_LT(out_.space(), 20U);
  EXPECT_EQ(key_versions_in(17), 0U);
  EXPECT_EQ(key_versions_in(16), std::nullopt);
}

TEST_F(KvMessages, CarryKeyRequests) {
  begin_kv_message(DirectMessageKind::key_request, false, out_);
  put_key_request(KeyNumber{3}, out_);
  put_key_request(KeyNumber{1}, out_);
  const auto message = decoded<KeyRequestMessage>();
  ASSERT_EQ(message.size(), 2U);
  EXPECT_EQ(message[0], KeyNumber{3});
  EXPECT_EQ(message[1], KeyNumber{1});
  out_.u8(0);
  EXPECT_EQ(fault(), WireFault::truncated);
}

TEST_F(KvMessages, CarryEntries) {
  const std::string longest(map_value_bytes_max, 'v');
  const std::vector<MapEntry> entries{
      {.key = "a", .value = "", .writer = "one", .timestamp = Timestamp{1}},
      {.key = "b", .writer = "", .timestamp = key_versions_max, .deleted = true},
      {.key = "d", .value = "v", .lifetime = lifetime_max},
      {.key = "e", .deleted = true, .lifetime = std::chrono::microseconds(1)},
      {.key = "c", .value = longest, .writer = "two", .timestamp = Timestamp{3}}};
  begin_kv_message(DirectMessageKind::kv_entries, false, out_);
  for (const MapEntry& entry : entries) put_map_entry(entry, out_);
  const auto message = decoded<MapEntries>();
  std::vector<MapEntry> read;
  message.for_each([&](const MapEntry& entry) { read.push_back(entry); });
  EXPECT_EQ(read, entries);
  EXPECT_TRUE(std::ranges::equal(read, entries, {}, &MapEntry::lifetime, &MapEntry::lifetime));
}

TEST_F(KvMessages, FitTheLargestEntry) {
  const std::string key(map_key_bytes_max, 'k'), value(map_value_bytes_max, 'v');
  const std::string writer(map_entry_bytes_max - key.size() - value.size(), 'w');
  begin_kv_message(DirectMessageKind::kv_entries, false, out_);
  put_map_entry({.key = key, .value = value, .writer = writer}, out_);
  EXPECT_TRUE(out_.ok());
  EXPECT_TRUE(decode_kv_message(out_.written()));
}

TEST_F(KvMessages, RejectInvalidEntries) {
  const auto fault_of = [&](const MapEntry& entry) {
    out_.rewind(0);
    begin_kv_message(DirectMessageKind::kv_entries, false, out_);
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

TEST_F(KvMessages, RejectTruncatedInputAndOtherKinds) {
  begin_kv_message(DirectMessageKind::kv_entries, false, out_);
  put_map_entry({.key = "key", .value = "value", .writer = "writer"}, out_);
  const Bytes whole = written();
  for (std::size_t size = 0; size < whole.size(); ++size) {
    if (size == 2) continue;  // no entries at all
    EXPECT_FALSE(decode_kv_message(whole.first(size))) << size;
  }
  buffer_[0] = std::byte{1};
  EXPECT_EQ(fault(), WireFault::unsupported);
}

}  // namespace
}  // namespace starling::kv
