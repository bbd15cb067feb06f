#include "sim/scenarios/matrix/traffic.h"

#include <gtest/gtest.h>

namespace starling::sim::matrix {
namespace {

TEST(MatrixTraffic, PeakUsesSlidingWindowPerNodeAndDirection) {
  const std::array ack{static_cast<std::byte>(MessageType::ack), std::byte{0x80}};
  const std::array alive{static_cast<std::byte>(MessageType::alive), std::byte{0x80}};
  const auto at = [](int ms) { return Instant{std::chrono::milliseconds(ms)}; };
  Traffic traffic(2);
  traffic.add(at(0), NodeId{0}, Direction::sent, ack);
  traffic.add(at(900), NodeId{0}, Direction::sent, ack);
  traffic.add(at(1100), NodeId{0}, Direction::sent, ack);
  traffic.add(at(1200), NodeId{0}, Direction::sent, alive);
  traffic.add(at(1200), NodeId{0}, Direction::received, ack);
  traffic.add(at(1200), NodeId{1}, Direction::sent, ack);
  EXPECT_EQ(traffic.peak(), 3U);
  EXPECT_EQ(traffic.probe_peak(), 2U);
  EXPECT_EQ(traffic.sent(), 5U);
}

}  // namespace
}  // namespace starling::sim::matrix
