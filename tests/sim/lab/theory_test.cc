#include "sim/lab/theory.h"

#include <gtest/gtest.h>

#include <cmath>

namespace starling::sim::lab {
namespace {

TEST(LabTheory, MatchesTextbookValues) {
  EXPECT_NEAR(missed_share(10, 0), 4.54e-5, 1e-7);
  EXPECT_NEAR(missed_share(10, 0.1), std::exp(-9), 1e-9);
  EXPECT_NEAR(residue(3, 0), 0.0595, 1e-4);
  EXPECT_NEAR(residue(6, 0), 0.0025, 1e-4);
  EXPECT_NEAR(residue(10, 0), 4.5e-5, 1e-6);
  EXPECT_EQ(residue(1, 0), 1);
  EXPECT_NEAR(last_round_of_count(1'000), 8.14, 0.01);
}

TEST(LabTheory, ComparesMeansByStandardError) {
  const std::vector<double> values{1, 2, 3, 4};
  const Mean mean = mean_of(values);
  EXPECT_DOUBLE_EQ(mean.value, 2.5);
  EXPECT_NEAR(mean.error, 0.6455, 1e-4);
  EXPECT_TRUE(agree(mean, {4.4, 0}));
  EXPECT_FALSE(agree(mean, {4.5, 0}));
  EXPECT_NEAR(p_value_of_difference({0, 3}, {10, 4}), 0.0455, 1e-4) << "two standard errors";
  EXPECT_NEAR(p_value_of_difference({0, 3, 10}, {10, 4, 10}), 0.0734, 2e-3)
      << "few degrees of freedom";
  EXPECT_EQ(p_value_of_difference({1, 0}, {1, 0}), 1);
  EXPECT_EQ(p_value_of_difference({1, 0}, {2, 0}), 0);
  EXPECT_TRUE(agree({100, 0}, {102, 0}, 0.03));
  EXPECT_FALSE(agree({100, 0}, {104, 0}, 0.03));
}

// Returns runs in each of which all members receive the event close to one random time.
std::vector<Outcome> runs(std::uint32_t from, std::uint64_t seed) {
  std::vector<Outcome> outcomes;
  Random random(seed);
  for (int run = 0; run < 40; ++run) {
    Outcome outcome{.eligible = 100};
    const auto own = static_cast<std::uint32_t>(random.below(1'000));
    for (std::uint32_t i = 0; i < 100; ++i) outcome.arrivals_us.push_back(from + own + i);
    outcomes.push_back(outcome);
  }
  return outcomes;
}

double chance(const std::vector<Outcome>& a, const std::vector<Outcome>& b) {
  std::vector<Outcome> all = a;
  all.insert(all.end(), b.begin(), b.end());
  const auto times = comparison_times(all, 50);
  std::vector<Curve> curves;
  for (const Outcome& outcome : all) curves.push_back(curve_of(outcome, times));
  return p_value_of_curves(std::span(curves).first(a.size()), std::span(curves).subspan(a.size()),
                           1);
}

TEST(LabTheory, DistinguishesCurvesOnlyWhenTheyDiffer) {
  // Arrivals within a run are correlated, so forty runs are forty samples, not four thousand.
  EXPECT_GT(chance(runs(0, 1), runs(0, 2)), 0.01);
  EXPECT_GT(chance(runs(0, 3), runs(0, 4)), 0.01);
  EXPECT_LT(chance(runs(0, 1), runs(500, 2)), 0.01);
}

}  // namespace
}  // namespace starling::sim::lab
