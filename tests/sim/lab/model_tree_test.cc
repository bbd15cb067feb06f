#include <gtest/gtest.h>

#include "core/swim/tree_position.h"
#include "sim/lab/model.h"
#include "sim/lab/wire_sizes.h"

namespace starling::sim::lab {
namespace {

using std::chrono::milliseconds;

TEST(LabModelTree, EachMemberCostsOnePacketAndOneAckWithoutFaults) {
  const Outcome outcome = simulate({.members = 1'000, .repair = false}, 1);
  const WireSizes sizes = wire_sizes({}, 100);
  EXPECT_EQ(outcome.arrivals_us.size(), 1'000u);
  EXPECT_EQ(outcome.copies, 999u);
  EXPECT_EQ(outcome.bytes,
            999 * (packet_bytes(sizes.log_data) + packet_bytes(sizes.log_ack) + 2 * crc_bytes));
  EXPECT_LT(outcome.time_until(1), milliseconds(3));
}

TEST(LabModelTree, RetriesReplaceDeadRelaysAndLostPackets) {
  const Outcome outcome =
      simulate({.members = 100'000, .loss = 0.01, .dead_share = 0.01, .repair = false}, 1);
  EXPECT_EQ(outcome.eligible, 99'000u);
  EXPECT_EQ(outcome.arrivals_us.size(), outcome.eligible);
  EXPECT_GT(outcome.time_until(0.999), tree_ack_timeout_min);
  EXPECT_LE(outcome.bytes, 350 * 100'000u);
}

TEST(LabModelTree, ChecksumExchangeRepairsMembersThatTreeMissed) {
  Experiment experiment{.members = 1'000, .loss = 0.6};
  const Outcome outcome = simulate(experiment, 1);
  EXPECT_EQ(outcome.reached(), 1);
  EXPECT_GT(outcome.repaired, 0u);
  experiment.repair = false;
  EXPECT_LT(simulate(experiment, 1).reached(), 1);
}

}  // namespace
}  // namespace starling::sim::lab
