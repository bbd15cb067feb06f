#include "sim/lab/cli/check.h"

#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

namespace starling::agent::lab {
namespace {

std::vector<Series> runs_with(double loss, std::uint64_t seed) {
  const std::vector<Experiment> experiments{
      {.members = 100, .loss = loss},
      {.rule = {.kind = StopKind::saturate}, .members = 100, .loss = loss}};
  return run_all(experiments, {.runs = 60, .seed = seed, .keep = Keep::arrivals}, {});
}

TEST(LabCheck, PassesWhenOnlySeedsDiffer) {
  const auto all = compare_with_engines(runs_with(0.01, 1), runs_with(0.01, 2), 1);
  ASSERT_EQ(all.size(), 10u);
  EXPECT_TRUE(check_passed(all)) << check_table(all, "", false);
  EXPECT_EQ(all[0].measure, Measure::copies);
  EXPECT_NEAR(all[0].model, 1, 0.05);
}

TEST(LabCheck, FailsWhenLossRatesDiffer) {
  const auto all = compare_with_engines(runs_with(0.01, 1), runs_with(0.2, 2), 1);
  EXPECT_FALSE(check_passed(all));
  EXPECT_LT(all[4].p_value, significance_level(all.size())) << "arrival times of the rule auto";
  EXPECT_NE(check_table(all, "", false).find("✗"), std::string::npos);
}

TEST(LabCheck, ModelMatchesTheory) {
  const auto series = run_all(theory_experiments(), {.runs = 30, .keep = Keep::arrivals}, {});
  const auto all = compare_with_theory(series);
  EXPECT_GE(all.size(), 12u);
  EXPECT_TRUE(check_passed(all)) << check_table(all, "", false);
}

TEST(LabCheck, SignificanceLevelScalesWithComparisonCount) {
  EXPECT_DOUBLE_EQ(significance_level(100), significance_level(1) / 100);
  std::vector<Comparison> all(100);
  all[7].p_value = 0.001;
  EXPECT_TRUE(check_passed(all));
  EXPECT_FALSE(check_passed(std::span(all).subspan(7, 1)));
}

const std::vector<Comparison> some{
    {.members = 64, .measure = Measure::copies, .model = 1.003, .expected = 1.002},
    {.members = 64, .measure = Measure::ids, .model = 7.876, .expected = 7.876},
    {.members = 64, .measure = Measure::p50, .model = 0.00124, .expected = 0.00125},
    {.members = 64, .measure = Measure::p999, .model = 0.041, .expected = 0.039},
    {.members = 64, .measure = Measure::arrivals, .p_value = 0.62},
    {.rule = {StopKind::hops, 64, 3},
     .members = 10'000,
     .measure = Measure::missed,
     .model = 0.059,
     .expected = 0.0595},
    {.rule = {.kind = StopKind::count},
     .members = 1'000,
     .measure = Measure::last_round,
     .model = 8.2,
     .expected = 12,
     .p_value = 0}};

TEST(LabCheck, TableShowsModelAndReferenceSideBySide) {
  EXPECT_EQ(
      check_table(some, "100 events each", false),
      "Model vs. production engines; 100 events each\n"
      "\n"
      "members  loss  rule  copies       ids          50 %             99.9 %         arrivals\n"
      "64       0 %   auto  1.00 / 1.00  7.88 / 7.88  1.2 ms / 1.2 ms  41 ms / 39 ms  62 %      ✓\n"
      "\n"
      "Model vs. theory\n"
      "\n"
      "missed by hops:64,3, loss 0 %       5.90 % / 5.95 %  ✓\n"
      "last round of count, 1 000 members  8.20 / 12.00     ✗\n"
      "\n"
      "Check failed: 1 of 7 comparisons differ significantly.\n"
      "About one check in 100 fails by chance.\n");
}

TEST(LabCheck, JsonListsEveryComparison) {
  const auto json = check_json(some);
  EXPECT_EQ(json["passed"], false);
  EXPECT_EQ(json["comparisons"][2]["measure"], "p50_s");
  EXPECT_EQ(json["comparisons"][2]["reference"], "engines");
  EXPECT_EQ(json["comparisons"][6]["passed"], false);
}

}  // namespace
}  // namespace starling::agent::lab
