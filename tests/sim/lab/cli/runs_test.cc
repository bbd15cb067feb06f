#include "sim/lab/cli/runs.h"

#include <gtest/gtest.h>

#include <utility>

namespace starling::agent::lab {
namespace {

using std::chrono::microseconds;

std::vector<Experiment> some_experiments() {
  return {{.members = 200, .loss = 0.1},
          {.rule = {.kind = StopKind::hops}, .members = 200, .loss = 0.1},
          {.members = 50}};
}

TEST(LabRuns, ResultsDoNotDependOnThreadCount) {
  const auto experiments = some_experiments();
  const auto one =
      run_all(experiments, {.runs = 8, .seed = 3, .threads = 1, .keep = Keep::curves}, {});
  const auto many =
      run_all(experiments, {.runs = 8, .seed = 3, .threads = 5, .keep = Keep::curves}, {});
  const auto alone =
      run_all(std::span(experiments).last(1), {.runs = 4, .seed = 3, .keep = Keep::curves}, {});
  for (std::size_t i = 0; i < experiments.size(); ++i) {
    for (std::size_t run = 0; run < 8; ++run) {
      EXPECT_EQ(one[i].runs[run].curve, many[i].runs[run].curve);
      EXPECT_EQ(one[i].runs[run].packets, many[i].runs[run].packets);
    }
  }
  EXPECT_EQ(alone[0].runs[3].curve, one[2].runs[3].curve);
  EXPECT_NE(one[0].runs[0].curve, one[0].runs[1].curve);
}

TEST(LabRuns, EquivalentRulesGetSameSeeds) {
  const StopRule hops{.kind = StopKind::hops};
  const std::vector<Experiment> two_words{{.rule = hops, .members = 200},
                                          {.rule = completed(hops, 200), .members = 200}};
  const auto all = run_all(two_words, {.runs = 3, .keep = Keep::arrivals}, {});
  for (std::size_t run = 0; run < 3; ++run) {
    EXPECT_EQ(all[0].runs[run].arrivals_us, all[1].runs[run].arrivals_us);
    EXPECT_TRUE(all[0].runs[run].curve.empty());
  }
}

TEST(LabRuns, ComputesStatsFromOutcome) {
  sim::lab::Outcome outcome{.eligible = 10, .repaired = 1, .copies = 30, .bytes = 3'000};
  for (std::uint32_t i = 0; i < 9; ++i) outcome.arrivals_us.push_back(100 * i);
  const RunStats run = run_of(std::move(outcome), {.members = 10}, Keep::curves);
  EXPECT_EQ(run.p50, microseconds(400));
  EXPECT_EQ(run.last, std::nullopt);
  EXPECT_DOUBLE_EQ(run.missed(), 0.1);
  EXPECT_DOUBLE_EQ(run.copies, 3);
  EXPECT_DOUBLE_EQ(run.bytes, 300);
  EXPECT_EQ(run.curve.front(), microseconds(0));   // only the sender has the event
  EXPECT_EQ(run.curve.back(), microseconds(800));  // all members but one have the event
}

TEST(LabRuns, QuantilesIncludeIncompleteRuns) {
  Series series{.experiment = {}, .runs = std::vector<RunStats>(4)};
  for (int i = 0; i < 3; ++i) series.runs[static_cast<std::size_t>(i)].p50 = microseconds(10 * i);
  EXPECT_EQ(series.time(&RunStats::p50), microseconds(10));
  EXPECT_EQ(series.time(&RunStats::p50, 0.75), microseconds(20));
  EXPECT_EQ(series.time(&RunStats::p50, 0.95), std::nullopt);  // one run never reached 50 %
}

TEST(LabRuns, ThreadCountIsLimitedByMemory) {
  const std::vector<Experiment> large{{.members = 10'000'000}};
  EXPECT_EQ(threads_for(large, false, 16, std::uint64_t{8} << 30), 7u);
  EXPECT_EQ(threads_for(large, false, 16, 0), 16u) << "available memory is unknown";
  EXPECT_TRUE(
      threads_for(large, false, 16, 1u << 20).error().starts_with("10 000 000 members need about"))
      << threads_for(large, false, 16, 1u << 20).error();
  EXPECT_EQ(threads_for(some_experiments(), false, 16, std::uint64_t{8} << 30), 16u);
}

TEST(LabRuns, EnginesRunSeveralRules) {
  const std::vector<Experiment> experiments{
      {.members = 12},
      {.rule = {.kind = StopKind::hops}, .members = 12},
      {.rule = {.kind = StopKind::count}, .members = 12, .repair = false}};
  double share = 0;
  const auto all = run_all(experiments, {.runs = 3, .threads = 2, .engines = true},
                           [&](const Progress& progress) { share = progress.share; });
  EXPECT_LE(share, 1);
  for (const Series& series : all) {
    for (const RunStats& run : series.runs) EXPECT_EQ(run.reached, 12u);
  }
  EXPECT_NEAR(all[0].mean(&RunStats::copies), 1, 0.1);
  EXPECT_NEAR(all[2].mean(&RunStats::copies), 8, 0.1);
}

}  // namespace
}  // namespace starling::agent::lab
