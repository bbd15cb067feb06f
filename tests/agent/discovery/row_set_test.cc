#include "agent/discovery/row_set.h"

#include <algorithm>
#include <set>

#include <gtest/gtest.h>

#include "core/base/rng.h"

namespace starling::agent {
namespace {

using Row = RowSet::Row;

std::vector<Row> sorted(std::vector<Row> rows) {
  std::ranges::sort(rows);
  return rows;
}

// Alternates between sparse and dense phases to cover both representations and the conversions.
TEST(RowSet, AgreesWithStdSet) {
  Rng rng(1);
  RowSet set;
  std::set<Row> model;
  for (int step = 0; step < 40'000; ++step) {
    const Row row = rng.below(1000U) * (step % 7 == 0 ? 50U : 1U);
    const bool grows = step / 5000 % 2 == 0;
    if (rng.below(10U) < (grows ? 7U : 2U)) {
      set.insert(row);
      model.insert(row);
    } else {
      set.erase(row);
      model.erase(row);
    }
    ASSERT_EQ(set.size(), model.size());
    ASSERT_EQ(set.contains(row), model.contains(row));
    const Row from = rng.below(60'000U);
    const auto next = model.lower_bound(from);
    ASSERT_EQ(set.next(from), next == model.end() ? std::nullopt : std::optional(*next));
  }
}

TEST(RowSet, ChoiceIsStablePerKeyAndDiffersBetweenKeys) {
  for (const Row rows : {100U, 100'000U}) {  // by rank, and by sample
    RowSet set;
    for (Row row = 0; row < rows; ++row) set.insert(row * 3);
    const std::vector<Row> chosen = set.choose(20, 1);
    EXPECT_EQ(chosen.size(), 20U);
    EXPECT_EQ(std::set(chosen.begin(), chosen.end()).size(), 20U);
    EXPECT_EQ(set.choose(20, 1), chosen);
    EXPECT_NE(set.choose(20, 2), chosen);

    // Removing one row keeps the others and adds one replacement.
    set.erase(chosen[3]);
    const std::vector<Row> after = sorted(set.choose(20, 1)), before = sorted(chosen);
    std::vector<Row> both;
    std::ranges::set_intersection(before, after, std::back_inserter(both));
    EXPECT_EQ(after.size(), 20U);
    EXPECT_EQ(both.size(), 19U);
  }
}

TEST(RowSet, ChoosesAllRowsOfSmallSet) {
  RowSet set;
  EXPECT_TRUE(set.choose(5, 1).empty());
  for (const Row row : {7U, 5U, 9U}) set.insert(row);
  EXPECT_EQ(sorted(set.choose(5, 1)), (std::vector<Row>{5, 7, 9}));
}

// Across many clients, each server gets its share.
TEST(RowSet, SpreadsChoicesEvenlyAcrossKeys) {
  for (const Row rows : {1000U, 20'000U}) {
    RowSet set;
    for (Row row = 0; row < rows; ++row) set.insert(row);
    std::vector<unsigned> load(rows / 100);
    for (std::uint64_t requester = 0; requester < 1000; ++requester) {
      for (const Row row : set.choose(10, requester)) ++load[row / 100];
    }
    const double expected = 10'000.0 / static_cast<double>(load.size());
    for (const unsigned each : load) {
      EXPECT_GT(each, expected * 0.3);
      EXPECT_LT(each, expected * 2);
    }
  }
}

// Machines that join together have adjacent rows.
TEST(RowSet, RowAfterGapIsNotFavored) {
  for (const Row gap : {5'000U, 500'000U}) {
    RowSet set;
    for (Row row = 0; row < 5'000; ++row) set.insert(gap + row);
    std::size_t first_chosen = 0;
    for (std::uint64_t requester = 0; requester < 200; ++requester) {
      const std::vector<Row> chosen = set.choose(10, requester);
      EXPECT_EQ(chosen.size(), 10U);
      first_chosen += static_cast<std::size_t>(std::ranges::count(chosen, gap));
    }
    EXPECT_LE(first_chosen, 4U);
  }
}

}  // namespace
}  // namespace starling::agent
