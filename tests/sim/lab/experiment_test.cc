#include "sim/lab/experiment.h"

#include <gtest/gtest.h>

namespace starling::sim::lab {
namespace {

using std::chrono::microseconds;
using std::chrono::milliseconds;

TEST(LabExperiment, TimingMatchesAgentDefaults) {
  const Timing lan = Timing::of(Profile::lan);
  EXPECT_EQ(lan.gossip_interval, milliseconds(200));
  EXPECT_EQ(lan.gossip_nodes, 3u);
  EXPECT_EQ(lan.event_interval, milliseconds(100));
  EXPECT_EQ(lan.ask_again, milliseconds(50));
  const Timing wan = Timing::of(Profile::wan);
  EXPECT_EQ(wan.gossip_nodes, 4u);
  EXPECT_EQ(wan.event_interval, milliseconds(250));
  EXPECT_EQ(wan.ask_again, milliseconds(300));
}

TEST(LabExperiment, ReturnsTimeUntilShareIsReached) {
  Outcome outcome{.eligible = 1'000};
  for (std::uint32_t i = 0; i < 999; ++i) outcome.arrivals_us.push_back(i);
  EXPECT_EQ(outcome.time_until(0.5), microseconds(499));
  EXPECT_EQ(outcome.time_until(0.999), microseconds(998));  // the 999th, not the last
  EXPECT_EQ(outcome.time_until(1), std::nullopt);
  EXPECT_DOUBLE_EQ(outcome.reached(), 0.999);
}

}  // namespace
}  // namespace starling::sim::lab
