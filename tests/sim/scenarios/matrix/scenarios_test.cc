#include "sim/scenarios/matrix/scenarios.h"

#include <gtest/gtest.h>

#include <set>

#include "sim/scenarios/matrix/goals.h"
#include "sim/scenarios/matrix/runner.h"

namespace starling::sim::matrix {
namespace {

TEST(MatrixScenarios, NamesAreUnique) {
  std::set<std::string> names;
  for (const Scenario& scenario : all_scenarios()) {
    EXPECT_TRUE(names.insert(scenario.name).second) << scenario.name;
  }
}

// Goals that are relative to plain SWIM compare two random samples, so they need more seeds than a
// test can run.
TEST(MatrixScenarios, DetectorMeetsAbsoluteGoalsInSmallClusters) {
  const Options options{
      .modes = {Mode::detect}, .sizes = {3, 9, 18}, .seeds = 1, .member_hours = 0.25};
  const auto results = run(options);
  ASSERT_TRUE(results.has_value()) << results.error();
  const GoalReport report = check_goals(*results, options.within);
  EXPECT_GT(report.checked, 200U);
  for (const std::string& miss : report.missed) ADD_FAILURE() << miss;
}

TEST(MatrixScenarios, MemberWithARoundTripOfFourSecondsFailsOnlyOnce) {
  const Options options{
      .scenarios = {"slow-one-4000"}, .modes = {Mode::detect}, .sizes = {9}, .seeds = 20};
  const auto results = run(options);
  ASSERT_TRUE(results.has_value()) << results.error();
  for (const std::string& miss : check_goals(*results, options.within).missed)
    ADD_FAILURE() << miss;
}

TEST(MatrixScenarios, PartitionOfOneSecondFailsNoMemberWithinItsSide) {
  const Options options{
      .scenarios = {"heal-33-1"}, .modes = {Mode::detect}, .sizes = {64}, .seeds = 10};
  const auto results = run(options);
  ASSERT_TRUE(results.has_value()) << results.error();
  for (const std::string& miss : check_goals(*results, options.within).missed)
    ADD_FAILURE() << miss;
}

TEST(MatrixScenarios, OutageOfAnObserverDoesNotShortenTheToleranceForItsTarget) {
  const Options options{.scenarios = {"burst-host"},
                        .modes = {Mode::detect},
                        .sizes = {64},
                        .seeds = 6,
                        .member_hours = 0.25};
  const auto results = run(options);
  ASSERT_TRUE(results.has_value()) << results.error();
  for (const std::string& miss : check_goals(*results, options.within).missed)
    ADD_FAILURE() << miss;
}

}  // namespace
}  // namespace starling::sim::matrix
