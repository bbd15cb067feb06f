#include "order/kv_file_format.h"

#include <gtest/gtest.h>

namespace starling::order {
namespace {

constexpr Hlc noon{1'700'000'000'000'000};
constexpr Hlc after_a_day{to_number(noon) + map_deleted_us + 1};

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
  const auto file = MapFile::read(write_map_file(map_, noon));
  ASSERT_TRUE(file) << file.error();
  EXPECT_EQ(file->written(), noon);
  LwwMap again({});
  file->merge_into(again, noon);
  EXPECT_EQ(again.parts(), map_.parts());
  EXPECT_EQ(again.find("web/limit")->value, "20");
  EXPECT_TRUE(again.find("gone")->deleted);
  EXPECT_TRUE(MapFile::read(write_map_file(LwwMap({}), noon)));
}

TEST_F(MapFiles, AreOldOnceTombstonesMayHaveExpired) {
  const auto file = MapFile::read(write_map_file(map_, noon));
  EXPECT_FALSE(file->is_old(noon));
  EXPECT_FALSE(file->is_old(Hlc{1})) << "the clock was set back";
  EXPECT_TRUE(file->is_old(after_a_day));
}

TEST_F(MapFiles, ReportOffsetOfDamage) {
  const std::string whole = write_map_file(map_, noon);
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
  longer[16] = '\x7f';  // the length of the first key
  EXPECT_EQ(validate(longer), "damaged at byte 17: key: truncated");
}

}  // namespace
}  // namespace starling::order
