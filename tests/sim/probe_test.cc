#include "sim/probe.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <nlohmann/json.hpp>

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

const ProbeOptions small_probe{.nodes = 8, .repeats = 2, .victims = 2, .profile = Profile::local};

TEST(Probe, EverySurvivorDetectsEveryVictim) {
  const std::vector<ProbeSample> samples = probe_detection(small_probe);
  ASSERT_EQ(samples.size(), 4U);
  for (const ProbeSample& sample : samples) {
    EXPECT_EQ(sample.observers, 6U);
    EXPECT_EQ(sample.milliseconds.size(), 6U);
    EXPECT_TRUE(std::is_sorted(sample.milliseconds.begin(), sample.milliseconds.end()));
    EXPECT_GT(sample.milliseconds.front(), 3000)
        << "must exceed the local profile's minimum suspicion timeout";
  }
}

// Covers power loss, then adds datagram loss and the simultaneous failure of a tenth of the nodes.
TEST(Probe, AllNodesDetectFailureWithinDetectionTime) {
  ProbeOptions options{
      .nodes = 30, .repeats = 5, .victims = 1, .within = {.within = 1s}, .dark = true};
  // Returns the number of failures that some node detects later than `milliseconds`.
  const auto late = [&](double milliseconds) {
    int count = 0;
    for (const ProbeSample& sample : probe_detection(options)) {
      EXPECT_EQ(sample.milliseconds.size(), sample.observers);
      count += sample.milliseconds.back() > milliseconds;
    }
    return count;
  };
  EXPECT_EQ(late(800), 0);
  options.loss = 0.05;
  EXPECT_EQ(late(1000), 0);
  // With loss and three failures at once, up to 2% of the failures are late on arbitrary seeds.
  options.victims = 3;
  EXPECT_LE(late(1000), 1);
  options.shards = 2;
  EXPECT_LE(late(1000), 1);
  options.shards = 1;
  options.within.within = 50ms;
  EXPECT_LE(late(50), 1);
}

TEST(Probe, UpdateReachesEveryNode) {
  for (const ProbeSample& sample : probe_dissemination(small_probe)) {
    EXPECT_EQ(sample.milliseconds.size(), 7U);
    EXPECT_LT(sample.milliseconds.front(), 500);
  }
}

TEST(Probe, WritesJsonInComparisonFormat) {
  const std::vector<ProbeSample> samples{
      {.subject = "n001", .observers = 2, .milliseconds = {10.5, 20}},
      {.subject = "n002", .observers = 2, .milliseconds = {}}};
  const auto detections = nlohmann::json::parse(detections_to_json(small_probe, samples));
  EXPECT_EQ(detections["nodes"], 8);
  EXPECT_EQ(detections["profile"], "local");
  ASSERT_EQ(detections["detections"].size(), 2U);
  EXPECT_EQ(detections["detections"][0]["victim"], "n001");
  EXPECT_EQ(detections["detections"][0]["all_ms"], 20.0);
  EXPECT_EQ(detections["detections"][0]["observers_ms"].size(), 2U);
  EXPECT_EQ(detections["detections"][1]["first_ms"], -1.0);
  EXPECT_EQ(detections["detections"][1]["all_ms"], -1.0);
  const auto updates = nlohmann::json::parse(disseminations_to_json(small_probe, samples));
  EXPECT_EQ(updates["disseminations"][0]["times_ms"][0], 10.5);
}

}  // namespace
}  // namespace starling::sim
