// Checks that the model and production engines produce the same statistics for one experiment.
// `starling lab -check` makes a stricter comparison with more members.
#include "sim/lab/engines.h"

#include <gtest/gtest.h>

#include "sim/lab/model.h"
#include "sim/lab/theory.h"

namespace starling::sim::lab {
namespace {

Experiment case_of(std::string_view rule, double loss) {
  Experiment experiment{.members = 32, .loss = loss, .id_gossip = rule == "id gossip"};
  if (!experiment.id_gossip) experiment.rule = parse_stop_rule(rule).value();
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

TEST(LabEngines, MatchModel) {
  constexpr int runs = 40;
  for (const std::string_view rule : {"auto", "id gossip", "count", "digest", "hops:3,2"}) {
    // Lost pings cause indirect probes, whose packets the model omits.
    const Experiment experiment = case_of(rule, rule == "count" ? 0 : 0.05);
    EngineCluster cluster(experiment, 1);
    Sums engines, model;
    for (std::uint64_t run = 0; run < runs; ++run) {
      const Outcome outcome = cluster.run(experiment.rule);
      EXPECT_EQ(outcome.eligible, experiment.members);
      EXPECT_GE(outcome.arrivals_us.size(), experiment.members - 1);
      EXPECT_EQ(outcome.arrivals_us.front(), 0u) << "the sender delivers at time 0";
      engines.add(outcome);
      model.add(simulate(experiment, run));
    }
    SCOPED_TRACE(rule);
    const auto expect_close = [&](std::string_view what, std::vector<double> Sums::*series) {
      const Mean ours = mean_of(model.*series);
      const Mean theirs = mean_of(engines.*series);
      // By chance, one comparison in ten thousand exceeds this tolerance.
      EXPECT_LE(std::abs(ours.value - theirs.value),
                std::max(4 * std::hypot(ours.error, theirs.error), 0.03 * theirs.value))
          << what << ": " << ours.value << " in the model, " << theirs.value << " with engines";
    };
    expect_close("copies", &Sums::copies);
    expect_close("ids", &Sums::ids);
    expect_close("packets", &Sums::packets);
    expect_close("bytes", &Sums::bytes);
    expect_close("half", &Sums::half);
  }
}

TEST(LabEngines, RejectUnsupportedExperiments) {
  EXPECT_EQ(validate_for_engines(case_of("auto", 0)), std::nullopt);
  EXPECT_EQ(validate_for_engines(case_of("count", 0)), std::nullopt);
  const auto refused = [](auto&& change) {
    Experiment experiment = case_of("auto", 0);
    change(experiment);
    return validate_for_engines(experiment).has_value();
  };
  EXPECT_TRUE(refused([](Experiment& e) { e.members = 5'000; }));
  EXPECT_TRUE(refused([](Experiment& e) { e.event_bytes = 2'000; }));
  EXPECT_TRUE(refused([](Experiment& e) { e.churn = 1; }));
  EXPECT_TRUE(refused([](Experiment& e) { e.busy = true; }));
  EXPECT_TRUE(refused([](Experiment& e) { e.repair = false; }));
}

TEST(LabEngines, UseExactShareOfSerfPeers) {
  Experiment experiment = case_of("id gossip", 0);
  experiment.serf_share = 0.25;
  EngineCluster cluster(experiment, 3);
  // Each starling peer but the sender, which pushes the event itself, sends ln n + 3 ids.
  const Outcome outcome = cluster.run({});
  const std::uint32_t fanout = event_fanout(24);
  EXPECT_EQ(outcome.ids, 23 * fanout);
  EXPECT_EQ(outcome.arrivals_us.size(), 32u);
}

TEST(LabEngines, TreeBypassesDeadMembers) {
  Experiment experiment = case_of("auto", 0);
  experiment.dead_share = 0.25;
  EngineCluster cluster(experiment, 1);
  for (int run = 0; run < 2; ++run) {
    const Outcome outcome = cluster.run({});
    EXPECT_EQ(outcome.eligible, 24u);
    EXPECT_EQ(outcome.arrivals_us.size(), 24u);
    EXPECT_EQ(outcome.repaired, 0u);
  }
}

TEST(LabEngines, CountDeliveriesRepairedByProbes) {
  EngineCluster cluster(case_of("hops:1,1", 0), 2);  // pushed to one member and not forwarded
  const Outcome outcome = cluster.run(parse_stop_rule("hops:1,1").value());
  EXPECT_EQ(outcome.arrivals_us.size(), 32u);
  EXPECT_EQ(outcome.pushed, 1u);
  EXPECT_EQ(outcome.repaired, 30u);
}

}  // namespace
}  // namespace starling::sim::lab
