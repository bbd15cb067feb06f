#include "core/swim/bucket_lists.h"

#include <gtest/gtest.h>

#include <optional>
#include <vector>

#include "core/base/rng.h"
#include "tests/support/arena_block.h"

namespace starling {
namespace {

// A range yields exactly the rows of its buckets, each once and in a stable order.
TEST(BucketLists, ForEachVisitsExactlyTheRowsInRange) {
  constexpr std::uint32_t rows = 300;
  constexpr auto buckets = static_cast<std::uint32_t>(bucket_count);
  Rng rng(1);
  test::ArenaBlock block(BucketLists::footprint(rows));
  BucketLists lists(block.arena(), rows);
  EXPECT_EQ(block.arena().left(), 0u);
  std::vector<std::optional<Bucket>> kept(rows);
  const auto listed = [&](std::uint32_t first, std::uint32_t count) {
    std::vector<Slot> slots;
    lists.for_each(Bucket{static_cast<std::uint16_t>(first)}, count,
                   [&](Slot slot) { slots.push_back(slot); });
    return slots;
  };
  for (int step = 0; step < 20'000; ++step) {
    const std::uint32_t row = rng.below(rows);
    if (kept[row].has_value()) {
      lists.erase(*kept[row], Slot{row});
      kept[row].reset();
    } else {
      // Use only three buckets (low, middle, high), so that the lists are long.
      const std::uint32_t bucket = rng.below(3) * (buckets / 2 - 1);
      kept[row] = Bucket{static_cast<std::uint16_t>(bucket)};
      lists.insert(*kept[row], Slot{row});
    }
    if (step % 100 != 0) continue;
    const std::uint32_t first = rng.below(buckets);
    const std::uint32_t count = rng.below(buckets - first + 1);
    std::vector<int> seen(rows, 0);
    for (const Slot slot : listed(first, count)) ++seen[index_of(slot)];
    for (std::uint32_t i = 0; i < rows; ++i) {
      const bool expected =
          kept[i] && to_number(*kept[i]) >= first && to_number(*kept[i]) < first + count;
      ASSERT_EQ(seen[i], expected ? 1 : 0) << i;
    }
    ASSERT_EQ(listed(0, bucket_count), listed(0, bucket_count));
  }
}

}  // namespace
}  // namespace starling
