#include "agent/bench/result.h"

#include <gtest/gtest.h>

#include "agent/bench/tally.h"

namespace starling::agent {
namespace {

using namespace std::chrono_literals;

// One second at 1,000 events per second, which members a and b received completely.
BenchMeasurement complete_measurement() {
  BenchMeasurement measurement{
      .load = {0, 1'000, 1'000, 64}, .offered = 1'000, .client = {.accepted = 1'000}};
  measurement.before.resize(2);
  for (const std::uint64_t us : {100U, 200U}) {
    measurement.after.push_back({.member = us == 100 ? "a" : "b",
                                 .responded = true,
                                 .received = 1'000,
                                 .last_received_ns = 999'000'000,
                                 .latency_us = std::vector(bench_quantiles.size(), us)});
  }
  return measurement;
}

std::string limit_in(const BenchMeasurement& measurement) {
  const auto limit = evaluate(measurement).limit;
  return limit ? limit->kind + " " + limit->member : "none";
}

TEST(BenchResult, CompleteRunIsSustainedAndMergesLatencies) {
  const BenchResult result = evaluate(complete_measurement());
  EXPECT_FALSE(result.limit);
  EXPECT_EQ(result.throughput, 1'000);
  EXPECT_EQ(result.total.latency.p50, 100us);
  EXPECT_EQ(result.total.latency.p90, 200us);
}

TEST(BenchResult, HeldBackRefusedAndLostEventsAreSeparate) {
  BenchMeasurement measurement = complete_measurement();
  measurement.client = {.accepted = 500, .refused = 10};
  measurement.after[0].received = 900;
  measurement.after[1] = {.member = "b",
                          .responded = true,
                          .received = 870,
                          .in_gaps = 23,
                          .accepted = 400,
                          .refused = 5};
  const BenchResult result = evaluate(measurement);
  EXPECT_EQ(result.held_back, 85U);
  EXPECT_EQ(result.refused, 15U);
  EXPECT_EQ(result.total.lost_with_gap, 23U);
  EXPECT_EQ(result.total.lost_without_gap, 7U);
  EXPECT_EQ(result.throughput, 870);
  EXPECT_EQ(limit_in(measurement), "loss b");
}

TEST(BenchResult, SilentMemberIsNotIntactAndHasNoLossCount) {
  BenchMeasurement measurement = complete_measurement();
  measurement.after[1] = {.member = "b"};
  EXPECT_FALSE(evaluate(measurement).total.intact());
  EXPECT_EQ(evaluate(measurement).total.lost_without_gap, 0U);
}

TEST(BenchResult, LimitFollowsBacklogAndWaitsOfThisRun) {
  BenchMeasurement measurement = complete_measurement();
  BenchReport& sender = measurement.after[0];
  measurement.after[1].backlog_us = 21'000;
  EXPECT_EQ(limit_in(measurement), "receiver b");
  sender.backlog_us = 21'000;
  sender.wait_rate_ns = measurement.before[0].wait_rate_ns = 900'000'000;
  EXPECT_EQ(limit_in(measurement), "rpc a");
  measurement.client.cpu_time = 950ms;
  EXPECT_EQ(limit_in(measurement), "generator ");
  sender.wait_local_ns = 200'000'000;
  EXPECT_EQ(limit_in(measurement), "local a");
  sender.wait_peers_ns = 300'000'000;
  sender.slowest_reporter = "c";
  EXPECT_EQ(limit_in(measurement), "peers c");
  sender.wait_rate_ns += 400'000'000;
  EXPECT_EQ(limit_in(measurement), "rate_limit a");
}

TEST(RateSearch, FindsAnyCapacityWithinTenPercent) {
  for (const std::uint64_t capacity : {0U, 1U, 7U, 999U, 4'500U, 1'300'000U, 100'000'000U}) {
    for (const bool collapses : {false, true}) {
      std::uint64_t best = 0;
      int runs = 0;
      for (RateSearch search(1'000); search.next() && ++runs < 100;) {
        BenchResult result{.throughput = collapses ? 0 : static_cast<double>(capacity)};
        if (*search.next() > capacity) result.limit.emplace();
        if (!result.limit) best = *search.next();
        search.add(result);
      }
      EXPECT_GE(best * 11, capacity * 10) << capacity;
      EXPECT_LE(runs, 12) << capacity;
    }
  }
}

TEST(BenchResult, StopRuleMayReorderButNotExceedItsRateLimit) {
  BenchMeasurement measurement = complete_measurement();
  measurement.after[1].reordered = 1;
  EXPECT_EQ(limit_in(measurement), "loss b");
  measurement.load.gossip = "hops";
  measurement.after[0].gossip_rate_max = 1'000;
  EXPECT_EQ(limit_in(measurement), "none");
  measurement.after[0].gossip_rate_max = 999;
  EXPECT_EQ(limit_in(measurement), "gossip_rate a");
  measurement.after[0].wait_peers_ns = 500'000'000;
  EXPECT_EQ(limit_in(measurement), "gossip_queue a");
}

TEST(BenchResult, CopiesComeFromTheCountersOfTheMode) {
  BenchMeasurement measurement = complete_measurement();
  measurement.before[0].gossip_copies = 500;
  measurement.after[0].gossip_copies = 3'500;
  measurement.after[1].log_packets = 30;
  measurement.after[1].log_duplicates = 10;
  measurement.after[1].received = 500;
  EXPECT_EQ(evaluate(measurement).copies, 1.5);
  measurement.load.gossip = "hops";
  EXPECT_EQ(evaluate(measurement).copies, 3);
  EXPECT_EQ(evaluate(measurement).coverage, 0.75);
}

}  // namespace
}  // namespace starling::agent
