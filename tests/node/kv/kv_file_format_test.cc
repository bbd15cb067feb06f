#include "node/kv/kv_file_format.h"

#include <gtest/gtest.h>

#include "wire/crc.h"

namespace starling::kv {
namespace {

constexpr Timestamp noon{1'700'000'000'000'000};

class MapFiles : public testing::Test {
 protected:
  MapFiles() {
    for (const std::string_view key : {"a", "web/limit", "gone"}) {
      EXPECT_TRUE(map_.write({.key = key, .value = "20", .writer = "one"}, noon));
    }
    EXPECT_TRUE(map_.write({.key = "gone", .writer = "two", .deletes = true}, noon));
  }
  static std::string validate(std::string content) {
    const auto file = MapFile::read(std::move(content));
    return file ? "" : file.error();
  }
  LwwMap map_{{}};
};

TEST_F(MapFiles, RoundTrip) {
  const auto file = MapFile::read(write_map_file(map_, {noon, HistoryId{7}, Timestamp{8}}));
  ASSERT_TRUE(file) << file.error();
  EXPECT_EQ(file->header().written, noon);
  EXPECT_EQ(file->header().history, HistoryId{7});
  EXPECT_EQ(file->header().confirmed, Timestamp{8});
  LwwMap again({});
  file->entries().for_each([&](const MapEntry& entry) { again.merge(entry); });
  EXPECT_EQ(again.parts(), map_.parts());
  EXPECT_EQ(again.find("web/limit")->value, "20");
  EXPECT_TRUE(again.find("gone")->deleted);
  EXPECT_TRUE(MapFile::read(write_map_file(LwwMap({}), {noon})));
}

TEST_F(MapFiles, ReportOffsetOfDamage) {
  const std::string whole = write_map_file(map_, {noon});
  for (std::size_t at = 0; at < whole.size(); ++at) {
    std::string flipped = whole;
    flipped[at] = static_cast<char>(flipped[at] ^ 1);
    EXPECT_NE(validate(flipped), "") << at;
    EXPECT_NE(validate(whole.substr(0, at)), "") << at;
  }
  EXPECT_EQ(validate("{}"), "damaged at byte 0: not a KV file");
  EXPECT_EQ(validate(whole.substr(0, 10)), "damaged at byte 10: unexpected end of file");
  std::string changed = whole;
  changed[12] = static_cast<char>(changed[12] ^ 1);  // in the timestamp
  EXPECT_EQ(validate(changed), "damaged at byte " + std::to_string(whole.size() - 4) +
                                   ": the checksum does not match");
  std::string longer = whole;
  longer[34] = '\x7f';  // the length of the first key
  EXPECT_EQ(validate(longer), "damaged at byte 35: key: truncated");
}

}  // namespace
}  // namespace starling::kv
