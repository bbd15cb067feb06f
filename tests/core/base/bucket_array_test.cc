#include "core/base/bucket_array.h"

#include <gtest/gtest.h>

#include <vector>

#include "core/base/rng.h"
#include "tests/support/arena_block.h"

namespace starling {
namespace {

TEST(BucketArray, BothLayoutsMatchPlainArrayUntilAllBucketsAreUsed) {
  for (const BucketLayout layout : {BucketLayout::dense, BucketLayout::sparse}) {
    test::ArenaBlock block(BucketArray<std::uint64_t>::footprint(layout));
    BucketArray<std::uint64_t> values(block.arena(), layout);
    std::vector<std::uint64_t> expected(bucket_count);
    Rng rng(1);
    for (std::size_t step = 0; step < 3 * bucket_count; ++step) {
      const std::size_t written = step * 1237 % bucket_count;
      const auto read = static_cast<std::size_t>(rng.next() % bucket_count);
      ASSERT_EQ(values.edit(written) += step, expected[written] += step);
      ASSERT_EQ(values.get(read), expected[read]);
    }
  }
}

}  // namespace
}  // namespace starling
