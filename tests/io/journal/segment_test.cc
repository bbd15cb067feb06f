#include "io/journal/segment.h"

#include <gtest/gtest.h>

#include <vector>

#include "tests/io/journal/some_records.h"

namespace starling::order {
namespace {

using End = SegmentScan::End;

std::vector<std::byte> segment_of(std::initializer_list<std::uint64_t> numbers) {
  std::vector<std::byte> file;
  for (const std::uint64_t number : numbers) {
    const Journal::Record record = test::record_number(number);
    const SegmentHead head = segment_head({number, *record.content});
    file.insert(file.end(), head.begin(), head.end());
    file.insert(file.end(), record.content->begin(), record.content->end());
  }
  return file;
}

TEST(Segments, ScanReturnsAllRecords) {
  const auto file = segment_of({3, 4, 5});
  const SegmentScan scan = scan_segment(file);
  EXPECT_EQ(scan.end, End::whole);
  EXPECT_EQ(scan.whole, file.size());
  ASSERT_EQ(scan.records.size(), 3u);
  EXPECT_EQ(scan.records[2].number, 5u);
  EXPECT_TRUE(equal(scan.records[2].content, *test::record_number(5).content));
  EXPECT_EQ(scan_segment({}).end, End::whole);
}

TEST(Segments, NumbersThatAreNotConsecutiveAreDamage) {
  EXPECT_EQ(scan_segment(segment_of({1, 3})).end, End::damaged);
  EXPECT_EQ(scan_segment(segment_of({2, 1})).end, End::damaged);
}

// A torn write keeps the complete records and is not reported as damage.
TEST(Segments, DetectTornEnd) {
  const auto file = segment_of({1, 2});
  const std::size_t one = file.size() / 2;
  for (std::size_t size = 0; size < file.size(); ++size) {
    for (const std::size_t zeros : {0, 1, 4'096}) {  // the file may have been extended
      std::vector<std::byte> cut(file.begin(), file.begin() + static_cast<std::ptrdiff_t>(size));
      cut.resize(size + zeros);
      const SegmentScan scan = scan_segment(cut);
      EXPECT_EQ(scan.end, size % one == 0 ? End::whole : End::interrupted) << size;
      EXPECT_EQ(scan.whole, size / one * one);
      EXPECT_EQ(scan.records.size(), size / one);
    }
  }
}

TEST(Segments, NeverReturnCorruptRecord) {
  const auto file = segment_of({1, 2, 3});
  const std::size_t one = file.size() / 3;
  for (std::size_t bit = 0; bit < 8 * file.size(); ++bit) {
    auto flipped = file;
    flipped[bit / 8] ^= std::byte{1} << (bit % 8);
    const SegmentScan scan = scan_segment(flipped);
    const std::size_t hurt = bit / 8 / one;
    EXPECT_EQ(scan.records.size(), hurt);
    EXPECT_EQ(scan.end, hurt == 2 ? End::interrupted : End::damaged) << bit / 8;
  }
}

}  // namespace
}  // namespace starling::order
