// Compares the model with the reference tables used to choose the stop rules, which hold means of
// thousands of runs with 1000 members. The tables omit gossip piggybacked on probes; where that
// matters, the expected values are measured with engines.
#include "sim/lab/model.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "sim/lab/theory.h"
#include "sim/lab/wire_sizes.h"

namespace starling::sim::lab {
namespace {

struct ModelStats {
  double copies = 0, ids = 0, packets = 0, bytes = 0;  // per member
  std::uint64_t missed = 0;
  double p50_ms = 0, p999_ms = 0;  // medians
  Mean last_round;
};

ModelStats stats_of(const Experiment& experiment, std::uint32_t runs) {
  ModelStats stats;
  std::vector<double> half, most, last;
  const double sent_by_one = 1.0 / (static_cast<double>(runs) * experiment.members);
  for (std::uint32_t run = 0; run < runs; ++run) {
    const Outcome outcome = simulate(experiment, run + 1);
    stats.copies += static_cast<double>(outcome.copies) * sent_by_one;
    stats.ids += static_cast<double>(outcome.ids) * sent_by_one;
    stats.packets += static_cast<double>(outcome.packets) * sent_by_one;
    stats.bytes += static_cast<double>(outcome.bytes) * sent_by_one;
    stats.missed += outcome.eligible - outcome.arrivals_us.size();
    const auto ms = [&](double share) {
      const auto time = outcome.time_until(share);
      return time ? std::chrono::duration<double, std::milli>(*time).count() : 1e9;
    };
    half.push_back(ms(0.5));
    most.push_back(ms(0.999));
    last.push_back(round_of(std::chrono::microseconds(outcome.arrivals_us.back())));
  }
  std::ranges::sort(half);
  std::ranges::sort(most);
  stats.p50_ms = half[runs / 2];
  stats.p999_ms = most[runs / 2];
  stats.last_round = mean_of(last);
  return stats;
}

Experiment with(std::string_view rule, double loss, Profile profile = Profile::lan) {
  return {.rule = parse_stop_rule(rule).value(),
          .loss = loss,
          .latency = Latency::of(profile),
          .timing = Timing::of(profile),
          .id_gossip = true};
}

TEST(LabModel, MessageCountsMatchReferenceTables) {
  struct Row {
    std::string_view rule;
    double loss, copies, ids;
    double last_round;  // 0: too variable to check
  };
  const std::vector<Row> rows{
      {"count", 0, 16.0, 0, 8.2},       {"count", 0.1, 16.0, 0, 8.8},
      {"saturate:3", 0, 9.1, 0, 0},     {"saturate:3", 0.1, 9.9, 0, 0},
      {"hops", 0, 10.0, 0, 4.7},        {"hops", 0.1, 10.0, 0, 5.0},
      {"hops:64,3", 0, 2.82, 0, 0},     {"hops:64,3", 0.1, 2.74, 0, 0},
      {"decay:0.8", 0, 14.9, 0, 9.2},   {"decay:0.8", 0.1, 14.9, 0, 10.2},
      {"compare:3", 0, 1.0, 11.0, 8.1}, {"compare:3", 0.1, 1.11, 11.0, 0},
      {"auto", 0, 1.0, 10.0, 4.7},      {"auto", 0.1, 1.11, 10.0, 7.8},
  };
  for (const Row& row : rows) {
    const auto experiment =
        Experiment::in_rounds(parse_stop_rule(row.rule).value(), 1'000, row.loss);
    const ModelStats stats = stats_of(experiment, 20);
    SCOPED_TRACE(std::string(row.rule) + " with loss " + std::to_string(row.loss));
    EXPECT_NEAR(stats.copies, row.copies, 0.02 * row.copies);
    EXPECT_NEAR(stats.ids, row.ids, 0.06 * row.ids);
    if (row.last_round > 0) {
      EXPECT_NEAR(stats.last_round.value, row.last_round, 0.5);
    }
  }
}

// For any rule, the missed share is e^(-m(1-p)). These rules miss enough members to measure it.
TEST(LabModel, MissedShareMatchesTheory) {
  for (const std::string_view rule :
       {"hops:64,2", "hops:64,3", "hops:64,6", "compare:1", "decay:0.3"}) {
    for (const double loss : {0.0, 0.1}) {
      const auto experiment = Experiment::in_rounds(parse_stop_rule(rule).value(), 1'000, loss);
      std::vector<double> missed, expected;
      for (std::uint64_t seed = 1; seed <= 40; ++seed) {
        const Outcome outcome = simulate(experiment, seed);
        if (outcome.reached() < 0.1) continue;  // the gossip died out at the start
        missed.push_back(1 - outcome.reached());
        expected.push_back(
            missed_share(static_cast<double>(outcome.pushed) / outcome.eligible, loss));
      }
      EXPECT_TRUE(agree(mean_of(missed), mean_of(expected), 0.02))
          << rule << " with loss " << loss << ": " << mean_of(missed).value << ", not "
          << mean_of(expected).value;
    }
  }
}

TEST(LabModel, LatencyMatchesReferenceTables) {
  struct Row {
    std::string_view rule;
    Profile profile;
    double loss, p50_ms, p999_ms, packets;
  };
  const std::vector<Row> rows{
      {"count", Profile::lan, 0.01, 440, 821, 14.1},   {"auto", Profile::lan, 0, 2.1, 3.4, 12},
      {"auto", Profile::lan, 0.01, 2.2, 53, 12},       {"hops", Profile::lan, 0.01, 0.8, 1.1, 10},
      {"count", Profile::wan, 0.01, 1345, 2209, 15.3}, {"auto", Profile::wan, 0.01, 510, 963, 12},
      {"auto", Profile::wan, 0.1, 592, 1605, 12.3},    {"hops", Profile::wan, 0.1, 186, 283, 10},
  };
  for (const Row& row : rows) {
    Experiment experiment = with(row.rule, row.loss, row.profile);
    experiment.repair = row.rule != "count";  // memberlist has no repair
    const ModelStats stats = stats_of(experiment, 20);
    SCOPED_TRACE(std::string(row.rule) + " with loss " + std::to_string(row.loss));
    EXPECT_NEAR(stats.p50_ms, row.p50_ms, 0.15 * row.p50_ms);
    EXPECT_NEAR(stats.p999_ms, row.p999_ms, 0.12 * row.p999_ms);
    EXPECT_NEAR(stats.packets, row.packets, 0.03 * row.packets);
    EXPECT_EQ(stats.missed, 0u);
  }
}

TEST(LabModel, CopiesGrowWithShareOfSerfPeers) {
  Experiment experiment = with("auto", 0.01);
  experiment.serf_share = 0.1;
  EXPECT_NEAR(stats_of(experiment, 10).copies, 4.0, 0.1);
  experiment.serf_share = 0.5;
  EXPECT_NEAR(stats_of(experiment, 10).copies, 12.5, 0.2);
  experiment.serf_share = 1;
  EXPECT_NEAR(stats_of(experiment, 5).copies, 16.0, 0.1);
}

TEST(LabModel, ProbesRepairMembersThatGossipMissed) {
  Experiment experiment = with("hops:64,3", 0.1);
  EXPECT_EQ(stats_of(experiment, 5).missed, 0u);
  experiment.repair = false;
  EXPECT_GT(stats_of(experiment, 5).missed, 200u);
}

TEST(LabModel, ExcludesChurnedMembers) {
  Experiment experiment = with("auto", 0);
  experiment.churn = 20;
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    const Outcome outcome = simulate(experiment, seed);
    EXPECT_LT(outcome.eligible, 920u);
    EXPECT_GT(outcome.eligible, 800u);
    EXPECT_EQ(outcome.arrivals_us.size(), outcome.eligible);
  }
}

TEST(LabModel, ReachesAllMembersOfSmallClusters) {
  for (const std::uint32_t members : {1u, 2u, 6u, 30u}) {
    for (const std::string_view rule :
         {"auto", "count", "saturate", "hops", "decay", "compare", "digest"}) {
      Experiment experiment = with(rule, 0.2);
      experiment.members = members;
      const Outcome outcome = simulate(experiment, members);
      EXPECT_EQ(outcome.arrivals_us.size(), members) << rule;
    }
  }
}

TEST(LabModel, OutcomeDependsOnlyOnSeed) {
  const Experiment experiment = with("auto", 0.1);
  EXPECT_EQ(simulate(experiment, 7).arrivals_us, simulate(experiment, 7).arrivals_us);
  EXPECT_NE(simulate(experiment, 7).arrivals_us, simulate(experiment, 8).arrivals_us);
}

TEST(LabModel, ByteCountsMatchWireSizes) {
  const auto in_rounds = [](std::string_view rule) {
    return Experiment::in_rounds(parse_stop_rule(rule).value(), 1'000, 0);
  };
  const std::uint32_t counted = wire_sizes({.kind = StopKind::count}, 100).event + crc_bytes;
  EXPECT_NEAR(stats_of(in_rounds("count"), 2).bytes, 16 * packet_bytes(counted), 1);
  const WireSizes sizes = wire_sizes({}, 100);
  EXPECT_NEAR(stats_of(in_rounds("auto"), 2).bytes,
              10 * packet_bytes(sizes.id) + packet_bytes(sizes.id) + packet_bytes(sizes.event), 8);
}

}  // namespace
}  // namespace starling::sim::lab
