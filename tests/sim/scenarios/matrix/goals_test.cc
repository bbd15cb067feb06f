#include "sim/scenarios/matrix/goals.h"

#include <gtest/gtest.h>

#include <limits>

namespace starling::sim::matrix {
namespace {

GoalReport goals_of(std::vector<Result> results) {
  return check_goals(results, std::chrono::seconds(1));
}

TEST(MatrixGoals, ValueAtLimitPassesAndValueAboveItIsMissed) {
  struct Case {
    std::string scenario;
    Mode mode;
    Measures good, bad;
  };
  const Measures swim{.false_failures = 3, .victims = 50, .known_s = 8, .mean_per_s = 2};
  const double never = std::numeric_limits<double>::infinity();
  for (const auto& [scenario, mode, good, bad] : std::vector<Case>{
           {"silent", Mode::detect, {.known_s = 0.75}, {.known_s = 0.76}},
           {"kill-one", Mode::detect, {.known_s = 0.02}, {.known_s = 0.021}},
           {"next-33-5", Mode::detect, {.known_s = 1}, {.known_s = never}},
           {"loss-30", Mode::detect, {}, {.false_failures = 1}},
           {"heal-33-1", Mode::detect, {}, {.false_failures = 1}},
           {"loss-50",
            Mode::detect,
            {.false_failures = 9, .probe_peak = 2000},
            {.probe_peak = 2001}},
           {"slow-one-4000", Mode::detect, {.false_failures = 1}, {.false_failures = 2}},
           {"slow-all-2000", Mode::detect, {.false_failures = 3}, {.false_failures = 4}},
           {"vanish-45",
            Mode::detect,
            {.victims = 45, .known_s = 2.5},
            {.victims = 45, .known_s = 2.6}},
           {"vanish-50",
            Mode::detect,
            {.victims = 50, .known_s = 10},
            {.victims = 50, .known_s = 10.1}},
           {"idle", Mode::detect, {.mean_per_s = 26}, {.mean_per_s = 27}},
           {"loss-50", Mode::off, {.false_failures = 3}, {.false_failures = 4}},
           {"silent", Mode::off, {.known_s = 10}, {.known_s = 10.1}}}) {
    const Result baseline{scenario, {Mode::swim, 100}, swim};
    EXPECT_EQ(goals_of({baseline, {scenario, {mode, 100}, good}}).missed.size(), 0U) << scenario;
    EXPECT_EQ(goals_of({baseline, {scenario, {mode, 100}, bad}}).missed.size(), 1U) << scenario;
  }
}

TEST(MatrixGoals, RelativeGoalWithoutBaselineIsSkipped) {
  const GoalReport report = goals_of({{"idle", {Mode::off, 9}, {.false_failures = 5}}});
  EXPECT_TRUE(report.missed.empty());
  EXPECT_EQ(report.skipped, 1U);
}

}  // namespace
}  // namespace starling::sim::matrix
