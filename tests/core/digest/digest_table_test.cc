#include "core/digest/digest_table.h"

#include <gtest/gtest.h>

#include <map>

#include "core/base/rng.h"
#include "tests/support/arena_block.h"

namespace starling {
namespace {

TEST(DigestTable, PartsAreTheSumsOfTheCurrentTerms) {
  for (const BucketLayout layout : {BucketLayout::dense, BucketLayout::sparse}) {
    test::ArenaBlock block(DigestTable::footprint(layout) + cache_line_bytes);
    DigestTable table(block.arena(), layout);
    Rng rng(1);
    std::map<std::uint64_t, std::uint64_t> terms;
    for (int i = 0; i < 9'000; ++i) {
      const std::uint64_t key = rng.next(), term = term_from_hash(rng.next());
      table.add(NameHash{key}, term);
      i % 3 == 0 ? table.add(NameHash{key}, -term) : void(terms[key] = term);
    }
    EXPECT_EQ(table.root().count, 6'000U);
    for (std::uint8_t depth = 0; depth <= DigestTable::depth_max; ++depth) {
      const SumsRequest request{rng.next(), depth};
      RangeSums expected{}, own{}, shared{};
      for (const auto& [key, term] : terms) {
        for (std::size_t i = 0; i < range_parts; ++i)
          expected[i] += request.part(i).contains(key) ? term : 0;
      }
      table.add_parts(request, own);
      table.add_shared_parts(request, shared);
      EXPECT_EQ(own, expected);
      EXPECT_EQ(shared, expected);
    }
  }
}

}  // namespace
}  // namespace starling
