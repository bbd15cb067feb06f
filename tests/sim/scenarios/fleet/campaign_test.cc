#include "sim/scenarios/fleet/campaign.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace starling::sim {
namespace {

FleetVerdict run_silently(const FleetRunOptions& options) {
  return run_fleet(options, 1, [](std::string_view) {});
}

TEST(FleetCampaign, ComposedFleetMeetsEveryGoal) {
  const FleetVerdict verdict =
      run_silently({.layout = {.cells = 6, .cell_size = 12, .full_cells_max = 3},
                    .idle_seconds = 10,
                    .partition_seconds = 45});
  EXPECT_EQ(verdict.missed, std::vector<std::string>{});
  EXPECT_EQ(verdict.goals, 29u);
}

TEST(FleetCampaign, IdleGoalHoldsOverSeveralAntiEntropyIntervals) {
  const FleetVerdict verdict =
      run_silently({.layout = {.cells = 2, .cell_size = 20, .compress = false},
                    .idle_seconds = 120,
                    .scenarios = {"idle"}});
  EXPECT_EQ(verdict.missed, std::vector<std::string>{});
}

TEST(FleetCampaign, FlatClusterMeetsEveryGoal) {
  const FleetVerdict verdict = run_silently(
      {.layout = {.cells = 1, .cell_size = 24}, .idle_seconds = 10, .partition_seconds = 30});
  EXPECT_EQ(verdict.missed, std::vector<std::string>{});
  EXPECT_EQ(verdict.goals, 18u);
}

TEST(FleetCampaign, LossOfAllDatagramsMissesTheEventGoal) {
  const FleetVerdict verdict = run_silently(
      {.layout = {.cells = 2, .cell_size = 10}, .loss_percent = 100, .scenarios = {"events"}});
  EXPECT_TRUE(std::ranges::any_of(
      verdict.missed, [](const std::string& line) { return line.contains("all 20 have"); }));
}

TEST(FleetCampaign, SeedDeterminesTheReport) {
  const auto report_of = [](std::uint64_t seed) {
    std::string report;
    run_fleet({.layout = {.cells = 2, .cell_size = 10}, .scenarios = {"failure"}}, seed,
              [&](std::string_view line) {
                if (line.contains(" after ")) report += line;
              });
    return report;
  };
  EXPECT_EQ(report_of(1), report_of(1));
  EXPECT_NE(report_of(1), report_of(2));
}

TEST(FleetCampaign, ComposedFleetServesItsOperators) {
  const FleetVerdict verdict = run_silently(
      {.layout = {.cells = 6, .cell_size = 12, .full_cells_max = 2, .reduced_size = 1, .kv = true},
       .churn_seconds = 5,
       .scenarios = {"placement", "query", "kv", "churn", "keys"}});
  EXPECT_EQ(verdict.missed, std::vector<std::string>{});
  EXPECT_EQ(verdict.goals, 16u);
}

TEST(FleetCampaign, LostCellAndLostZoneAreKnownInTime) {
  const FleetVerdict verdict =
      run_silently({.layout = {.cells = 6, .cell_size = 12}, .scenarios = {"outage"}});
  EXPECT_EQ(verdict.missed, std::vector<std::string>{});
  EXPECT_EQ(verdict.goals, 9u);
}

TEST(FleetCampaign, MoreSendersThanLogsRepeatNoEvent) {
  const FleetVerdict verdict = run_silently(
      {.layout = {.cells = 3, .cell_size = 10}, .senders = 200, .scenarios = {"senders"}});
  EXPECT_EQ(verdict.missed, std::vector<std::string>{});
  EXPECT_EQ(verdict.goals, 8u);
}

TEST(FleetCampaign, ColdBootMeetsEveryGoal) {
  const FleetVerdict verdict =
      run_silently({.layout = {.cells = 6, .cell_size = 10}, .scenarios = {"boot"}});
  EXPECT_EQ(verdict.missed, std::vector<std::string>{});
  EXPECT_EQ(verdict.goals, 4u);
}

}  // namespace
}  // namespace starling::sim
