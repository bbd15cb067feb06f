#include "node/kv/lww_map.h"

#include <gtest/gtest.h>

#include <vector>

#include "core/base/rng.h"

namespace starling::kv {
namespace {

using std::chrono::hours;
using std::chrono::seconds;

constexpr Timestamp midday{1'700'000'000'000'000};
constexpr Timestamp later(std::uint64_t us, Timestamp timestamp = midday) {
  return Timestamp{to_number(timestamp) + us};
}

std::vector<std::string> keys_in(const LwwMap& map, std::string_view prefix = "") {
  std::vector<std::string> keys;
  map.list(prefix, [&](const MapEntry& entry) { keys.emplace_back(entry.key); });
  return keys;
}

// Returns the keys that expired.
std::vector<std::string> advance_to(LwwMap& map, Duration time) {
  std::vector<std::string> expired;
  map.advance(Instant{} + time, [&](const MapEntry& entry) { expired.emplace_back(entry.key); });
  return expired;
}

// All entries of a map, including tombstones.
std::vector<MapEntry> all_of(const LwwMap& map) {
  std::vector<MapEntry> all;
  map.for_each([&](const MapEntry& entry) { all.push_back(entry); });
  return all;
}

TEST(LwwMap, LaterOfTwoConcurrentWritesWinsAfterAnEntryFromAFastClock) {
  for (std::uint64_t at_us = 30'000; at_us < 4'000'000; at_us += 70'000) {
    LwwMap first({}), second({});
    const auto write = [](LwwMap& map, std::string_view writer, std::uint64_t us) {
      map.merge({.key = "k", .writer = "fast", .timestamp = later(1'500'000)});
      advance_to(map, std::chrono::microseconds(us));
      return *map.write({.key = "k", .writer = writer}, later(us));
    };
    write(first, "z", at_us - 20'000);
    const MapEntry earlier = write(first, "z", at_us - 1'000), last = write(second, "a", at_us);
    EXPECT_TRUE(wins(last, earlier)) << at_us;
    EXPECT_EQ(last.timestamp == later(at_us), at_us > 1'530'000) << at_us;
  }
}

TEST(LwwMap, MergeIsCommutativeAndIdempotent) {
  std::vector<MapEntry> universe;
  for (const Timestamp timestamp : {Timestamp{1}, Timestamp{2}}) {
    for (const std::string_view writer : {"a", "b"}) {
      universe.push_back({.key = "k", .value = "x", .writer = writer, .timestamp = timestamp});
      universe.push_back({.key = "k", .value = "y", .writer = writer, .timestamp = timestamp});
      universe.push_back({.key = "k", .writer = writer, .timestamp = timestamp, .deleted = true});
    }
  }
  const auto merged = [](std::initializer_list<MapEntry> entries) {
    LwwMap map({});
    for (const MapEntry& entry : entries) map.merge(entry);
    const MapEntry found = map.find("k").value();
    for (const MapEntry& entry : entries) {
      EXPECT_TRUE(entry == found || wins(found, entry));
      if (entry == found) return entry;  // its views outlive the map
    }
    ADD_FAILURE() << "the result is none of the inputs";
    return MapEntry{};
  };
  for (const MapEntry& a : universe) {
    EXPECT_FALSE(wins(a, a));
    EXPECT_EQ(merged({a, a}), a);
    for (const MapEntry& b : universe) {
      EXPECT_EQ(merged({a, b}), merged({b, a}));
      for (const MapEntry& c : universe) EXPECT_EQ(merged({a, b, c}), merged({c, a, b}));
    }
  }
}

TEST(LwwMap, WriteSupersedesKnownVersion) {
  LwwMap map({});
  const Timestamp hour_ahead = later(3'600'000'000);
  map.merge({.key = "k", .value = "old", .writer = "z", .timestamp = hour_ahead});
  const auto entry = map.write({.key = "k", .value = "new", .writer = "a"}, midday);
  ASSERT_TRUE(entry);
  EXPECT_EQ(entry->timestamp, later(1, hour_ahead));
  EXPECT_EQ(map.find("k")->value, "new");
  EXPECT_EQ(map.write({.key = "other", .writer = "a"}, midday)->timestamp, midday);
}

TEST(LwwMap, ListsInOrderBelowAPrefix) {
  LwwMap map({});
  for (const std::string_view key : {"web/b", "db", "web/a", "web", "wec"}) {
    ASSERT_TRUE(map.write({.key = key, .value = "v", .writer = "a"}, midday));
  }
  EXPECT_EQ(keys_in(map), (std::vector<std::string>{"db", "web", "web/a", "web/b", "wec"}));
  EXPECT_EQ(keys_in(map, "web/"), (std::vector<std::string>{"web/a", "web/b"}));
  ASSERT_TRUE(map.write({.key = "web/a", .writer = "a", .deletes = true}, midday));
  EXPECT_EQ(keys_in(map, "web/"), (std::vector<std::string>{"web/b"}));
  EXPECT_TRUE(map.find("web/a")->deleted);
}

TEST(LwwMap, SumsIntegerValues) {
  LwwMap map({});
  const auto set = [&](std::string_view key, std::string_view value) {
    ASSERT_TRUE(map.write({.key = key, .value = value, .writer = "a"}, midday));
  };
  set("hits/a", "12");
  set("hits/b", "-2");
  set("hits/c", "3 times");
  set("hits/d", "");
  set("missed", "100");
  EXPECT_EQ(map.sum("hits/"), (LwwMap::Sum{.total = 10, .numbers = 2, .others = 2}));
  set("big/a", "9223372036854775807");
  set("big/b", "1");
  EXPECT_EQ(map.sum("big/").total, INT64_MAX);
  set("big/c", "-2");
  EXPECT_EQ(map.sum("big/").total, INT64_MAX - 1);
}

TEST(LwwMap, RejectsInvalidWritesWithAnError) {
  LwwMap map({});
  const auto error_of = [&](const std::string& key, std::size_t value, std::size_t writer = 1) {
    const std::string text(value, 'v'), name(writer, 'w');
    const auto written = map.write({.key = key, .value = text, .writer = name}, midday);
    return written ? "" : written.error().text;
  };
  EXPECT_EQ(error_of("", 0), "key must not be empty");
  EXPECT_EQ(error_of(std::string(129, 'k'), 0), "key must be at most 128 bytes, not 129");
  EXPECT_EQ(error_of("k", 1001), "value must be at most 1000 bytes, not 1001");
  EXPECT_EQ(error_of(std::string(128, 'k'), 1000, 57),
            "key, value and member name together must be at most 1184 bytes, not 1185");
  EXPECT_EQ(error_of(std::string(128, 'k'), 1000, 56), "");
  EXPECT_EQ(map.write({.key = "none", .writer = "a", .deletes = true}, midday).error().text,
            "key not found: 'none'");
  EXPECT_EQ(error_of("k", 0, 256), "member name must be at most 255 bytes, not 256");
  EXPECT_FALSE(map.write({.key = "k", .writer = "a", .ttl = seconds(-1)}, midday));
  EXPECT_FALSE(map.write({.key = "k", .writer = "a", .ttl = lifetime_max + seconds(1)}, midday));
  const std::string key(128, 'k'), value(1'000, 'v'), name(49, 'w');
  EXPECT_EQ(map.write({.key = key, .value = value, .writer = name, .ttl = seconds(1)}, midday)
                .error()
                .text,
            "key, value and member name together must be at most 1176 bytes, not 1177");
  map.merge({.key = "end", .timestamp = key_versions_max});
  EXPECT_EQ(error_of("end", 1), "timestamp overflow for key 'end'");
}

TEST(LwwMap, RejectsLocalWritesAtLimitAndRemoteAtTwice) {
  LwwMap map({.keys_max = 2, .bytes_max = 40});
  const auto write = [&](std::string_view key, std::string_view value, bool deletes = false) {
    const auto written =
        map.write({.key = key, .value = value, .writer = "a", .deletes = deletes}, midday);
    return written ? "" : written.error().text;
  };
  EXPECT_EQ(write("a", "1"), "");
  EXPECT_EQ(write("b", "1"), "");
  EXPECT_EQ(write("c", "1"), "the KV store is full: it has 2 keys; the limit is 2");
  EXPECT_EQ(write("b", "", true), "");
  EXPECT_EQ(write("b", "again"), "");
  EXPECT_EQ(write("a", std::string(50, 'x')),
            "the KV store is full: it would have 59 bytes; the limit is 40");

  const auto merge = [&](std::string_view key, std::size_t bytes) {
    const std::string value(bytes, 'x');
    return map.merge({.key = key, .value = value, .timestamp = later(9)});
  };
  EXPECT_EQ(merge("c", 30), LwwMap::Merged::stored);
  EXPECT_EQ(merge("d", 50), LwwMap::Merged::refused) << "too many bytes";
  EXPECT_EQ(merge("d", 30), LwwMap::Merged::stored);
  EXPECT_EQ(merge("e", 0), LwwMap::Merged::refused) << "too many keys";
  EXPECT_EQ(write("d", "short"), "") << "a shrinking write is allowed";
  EXPECT_LE(map.bytes(), 80U);
}

TEST(LwwMap, DropsTombstonesAfterTheirLifetime) {
  LwwMap map({.tombstone_lifetime = hours(2)});
  ASSERT_TRUE(map.write({.key = "k", .value = "v", .writer = "a"}, midday));
  const MapParts before = map.parts();
  const MapEntry was{.key = "k", .value = "v", .writer = "a", .timestamp = midday};
  const MapEntry gone = map.write({.key = "k", .writer = "a", .deletes = true}, midday).value();
  EXPECT_EQ(gone.timestamp, later(1));
  advance_to(map, hours(1));
  EXPECT_EQ(map.merge(was), LwwMap::Merged::known) << "stays deleted";
  EXPECT_EQ(map.find("k")->lifetime, hours(1));
  advance_to(map, hours(2));
  EXPECT_EQ(map.tombstones(), 0U);
  EXPECT_EQ(map.merge(was), LwwMap::Merged::stored);
  EXPECT_EQ(map.parts(), before);
}

TEST(LwwMap, ShortLivedKeysDoNotBlockNewKeys) {
  LwwMap map({.keys_max = 2, .bytes_max = 40, .tombstones_max = 10}), peer(map.limits());
  std::vector<std::string> keys;
  for (std::uint64_t i = 0; i < 100; ++i) {
    const std::string& key = keys.emplace_back("job/" + std::to_string(i));
    ASSERT_TRUE(map.write({.key = key, .value = "v", .writer = "a"}, later(2 * i)));
    ASSERT_TRUE(map.write({.key = key, .writer = "a", .deletes = true}, later(2 * i + 1)));
  }
  EXPECT_EQ(map.tombstones(), 10U);
  EXPECT_EQ(map.tombstones_evicted(), 90U);
  for (std::uint64_t i = 100; i-- > 0;) {
    peer.merge({.key = keys[i], .writer = "a", .timestamp = later(2 * i + 1), .deleted = true});
  }
  EXPECT_EQ(all_of(peer), all_of(map)) << "the same tombstones remain in any order of arrival";
}

TEST(LwwMap, VersionOfAnEntryFromAFastClockRisesWithTime) {
  LwwMap early({}), late({});
  const MapEntry fast{.key = "k", .writer = "z", .timestamp = later(20'000'000)};
  early.merge(fast);
  late.merge(fast);
  advance_to(late, std::chrono::seconds(2));
  EXPECT_EQ(early.version("k"), fast.timestamp);
  EXPECT_GT(late.version("k"), fast.timestamp);
  EXPECT_EQ(late.version("absent"), Timestamp{});
}

TEST(LwwMap, DeletesKeyFromClockYearsAhead) {
  LwwMap map({});
  const MapEntry future{.key = "k", .writer = "z", .timestamp = later(300'000'000'000'000)};
  map.merge(future);
  ASSERT_TRUE(map.write({.key = "k", .writer = "a", .deletes = true}, midday));
  EXPECT_EQ(map.merge(future), LwwMap::Merged::known);
  advance_to(map, hours(24));
  EXPECT_FALSE(map.find("k")) << "the tombstone does not stay for years";
}

TEST(LwwMap, ExpiredKeyLeavesTombstoneThatSupersedesIt) {
  LwwMap map({}), peer({});
  const auto set = [&](std::string_view key, Duration ttl) {
    peer.merge(map.write({.key = key, .value = "v", .writer = "a", .ttl = ttl}, midday).value());
  };
  for (const std::string_view key : {"expires", "renewed", "made lasting"}) set(key, seconds(10));
  EXPECT_TRUE(advance_to(map, seconds(9)).empty());
  set("renewed", seconds(10));
  set("made lasting", {});
  EXPECT_EQ(map.next_deadline(), Instant{} + seconds(10));
  EXPECT_EQ(advance_to(map, seconds(10)), std::vector<std::string>{"expires"});
  EXPECT_EQ(peer.merge(*map.find("expires")), LwwMap::Merged::stored);
  EXPECT_EQ(peer.parts(), map.parts());
  EXPECT_EQ(advance_to(map, hours(1)), std::vector<std::string>{"renewed"});
  EXPECT_EQ(keys_in(map), std::vector<std::string>{"made lasting"});
}

TEST(LwwMap, ChecksumsDependOnlyOnEntries) {
  Rng rng(1);
  LwwMap map({});
  for (int i = 0; i < 5'000; ++i) {
    const std::string key = "key " + std::to_string(rng.below(200));
    const std::string value = std::to_string(i);
    const auto written = map.write({.key = key,
                                    .value = value,
                                    .writer = rng.chance(0.5) ? "a" : "b",
                                    .deletes = rng.chance(0.3)},
                                   later(static_cast<std::uint64_t>(i) * 60'000'000));
    ASSERT_TRUE(written || written.error().code == ErrorCode::not_found);
    advance_to(map, std::chrono::minutes(10 * i));
  }
  LwwMap other({});
  std::uint64_t total = 0;
  std::vector<MapEntry> all = all_of(map);
  rng.shuffle(std::span(all));
  for (const MapEntry& entry : all) ASSERT_EQ(other.merge(entry), LwwMap::Merged::stored);
  EXPECT_GT(all.size(), 100U);
  EXPECT_EQ(other.parts(), map.parts());
  EXPECT_EQ(other.total(), map.total());
  EXPECT_EQ(other.bytes(), map.bytes());
  EXPECT_EQ(other.tombstones(), map.tombstones());
  EXPECT_EQ(all_of(other), all_of(map));
  MapParts parts{};
  map.scan({}, [&](std::uint64_t number, std::uint64_t term, const MapEntry& entry) {
    EXPECT_EQ(number, number_of(entry.key));
    parts[part_of_map(number)] += term;
    total += term;
    return true;
  });
  EXPECT_EQ(parts, map.parts());
  EXPECT_EQ(total, map.total());
}

TEST(LwwMap, TombstoneOfASlowClockOutlastsFurtherDeletes) {
  LwwMap map({.tombstones_max = 8});
  const auto set_and_delete = [&](const std::string& key, std::uint64_t clock) {
    ASSERT_TRUE(map.write({.key = key, .value = "v"}, Timestamp{clock}));
    ASSERT_TRUE(map.write({.key = key, .deletes = true}, Timestamp{clock}));
  };
  for (std::uint64_t i = 0; i < 8; ++i) set_and_delete(std::to_string(i), 1'000 + 10 * i);
  for (const char* key : {"a", "b", "c"}) set_and_delete(key, 1);
  for (const char* key : {"a", "b", "c"}) EXPECT_TRUE(map.find(key)) << key;
}

}  // namespace
}  // namespace starling::kv
