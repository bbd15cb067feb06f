// The model and production engines, given the same experiment, come to the same figures.
// `starling lab -check` compares them with more members, and more closely.
#include "sim/lab/engines.h"

#include <gtest/gtest.h>

#include "sim/lab/model.h"
#include "sim/lab/theory.h"

namespace starling::sim::lab {
namespace {

Experiment case_of(std::string_view rule, double loss) {
  Experiment experiment{.rule = parse_stop_rule(rule).value(), .members = 32, .loss = loss};
  experiment.repair = experiment.rule.kind != StopKind::count;
  return experiment;
}

struct Sums {
  std::vector<double> copies, ids, packets, bytes, half;
  void add(const Outcome& outcome) {
    copies.push_back(static_cast<double>(outcome.copies));
    ids.push_back(static_cast<double>(outcome.ids));
    packets.push_back(static_cast<double>(outcome.packets));
    bytes.push_back(static_cast<double>(outcome.bytes));
    half.push_back(static_cast<double>(outcome.time_until(0.5)->count()));
  }
};

TEST(LabEngines, DoAsTheModelDoes) {
  constexpr int runs = 40;
  for (const std::string_view rule : {"auto", "count", "digest", "hops:3,2"}) {
    // Lost pings are asked for through others, whose packets the model leaves out.
    const Experiment experiment = case_of(rule, rule == "count" ? 0 : 0.05);
    EngineCluster cluster(experiment, 1);
    Sums engines, model;
    for (std::uint64_t run = 0; run < runs; ++run) {
      const Outcome outcome = cluster.run(experiment.rule);
      EXPECT_EQ(outcome.judged, experiment.members);
      EXPECT_GE(outcome.arrivals_us.size(), experiment.members - 1);
      EXPECT_EQ(outcome.arrivals_us.front(), 0u) << "its sender";
      engines.add(outcome);
      model.add(simulate(experiment, run));
    }
    SCOPED_TRACE(rule);
    const auto expect_same = [&](std::string_view what, std::vector<double> Sums::*figure) {
      const Mean ours = mean_of(model.*figure);
      const Mean theirs = mean_of(engines.*figure);
      // One comparison in ten thousand is farther apart by chance.
      EXPECT_LE(std::abs(ours.value - theirs.value),
                std::max(4 * std::hypot(ours.error, theirs.error), 0.03 * theirs.value))
          << what << ": " << ours.value << " in the model, " << theirs.value << " of engines";
    };
    expect_same("copies", &Sums::copies);
    expect_same("ids", &Sums::ids);
    expect_same("packets", &Sums::packets);
    expect_same("bytes", &Sums::bytes);
    expect_same("half", &Sums::half);
  }
}

TEST(LabEngines, SayWhatTheyCannotDo) {
  EXPECT_EQ(problem_for_engines(case_of("auto", 0)), std::nullopt);
  EXPECT_EQ(problem_for_engines(case_of("count", 0)), std::nullopt);
  const auto refused = [](auto&& change) {
    Experiment experiment = case_of("auto", 0);
    change(experiment);
    return problem_for_engines(experiment).has_value();
  };
  EXPECT_TRUE(refused([](Experiment& e) { e.members = 5'000; }));
  EXPECT_TRUE(refused([](Experiment& e) { e.event_bytes = 2'000; }));
  EXPECT_TRUE(refused([](Experiment& e) { e.churn = 1; }));
  EXPECT_TRUE(refused([](Experiment& e) { e.busy = true; }));
  EXPECT_TRUE(refused([](Experiment& e) { e.repair = false; }));
}

TEST(LabEngines, HaveAsManyStrangersAsAskedFor) {
  Experiment experiment = case_of("auto", 0);
  experiment.strangers = 0.25;
  EngineCluster cluster(experiment, 3);
  // Each of our kind tells ln n + 3 others the id, but for those who got the event itself.
  const Outcome outcome = cluster.run({});
  const std::uint32_t told = event_fanout(24);
  EXPECT_EQ(outcome.ids, 23 * told);
  EXPECT_EQ(outcome.arrivals_us.size(), 32u);
}

TEST(LabEngines, KnowWhomAProbeHasFound) {
  EngineCluster cluster(case_of("hops:1,1", 0), 2);  // told to one member, and by nobody else
  const Outcome outcome = cluster.run(parse_stop_rule("hops:1,1").value());
  EXPECT_EQ(outcome.arrivals_us.size(), 32u);
  EXPECT_EQ(outcome.told, 1u);
  EXPECT_EQ(outcome.repaired, 30u);
}

}  // namespace
}  // namespace starling::sim::lab
