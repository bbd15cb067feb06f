#include "sim/scenarios/matrix/runner.h"

#include <gtest/gtest.h>

#include "sim/scenarios/matrix/output.h"

namespace starling::sim::matrix {
namespace {

TEST(MatrixRunner, PlainSwimHasFalseFailuresOnlyWithLoss) {
  const auto results =
      run({.scenarios = {"loss-0", "loss-50"}, .modes = {Mode::swim}, .sizes = {9}, .seeds = 1});
  ASSERT_TRUE(results.has_value());
  ASSERT_EQ(results->size(), 2U);
  EXPECT_EQ((*results)[0].measures.false_failures, 0U);
  EXPECT_GT((*results)[1].measures.false_failures, 0U);
  EXPECT_NEAR((*results)[0].measures.member_hours, 1, 0.05);
}

TEST(MatrixRunner, ResultDependsOnSeedButNotOnOtherScenarios) {
  Options options{.scenarios = {"silent"}, .modes = {Mode::detect}, .sizes = {5}, .seeds = 2};
  const std::vector<Result> alone = run(options).value();
  options.scenarios.push_back("idle");
  EXPECT_EQ(to_line(run(options).value().at(1)), to_line(alone.at(0)));
  EXPECT_NE(alone.at(0).measures.known_s, alone.at(1).measures.known_s);
}

TEST(MatrixRunner, UnknownPrefixIsAnError) {
  EXPECT_FALSE(run({.scenarios = {"idle", "meteor"}}).has_value());
}

}  // namespace
}  // namespace starling::sim::matrix
