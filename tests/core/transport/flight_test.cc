#include "core/transport/flight.h"

#include <gtest/gtest.h>

namespace starling {
namespace {

using namespace std::chrono_literals;

// Packet n has the transmission n.
struct FlightTest : testing::Test {
  FlightTest() {
    for (std::uint64_t number = 1; number <= 8; ++number)
      flight.on_sent(now, path, number, 9, true);
    now += 10ms;
  }
  bool arrive(std::initializer_list<std::uint64_t> transmissions) {
    for (const std::uint64_t each : transmissions) arrivals.add(each);
    const bool progress = flight.on_ack(now, path, arrivals.ack(buffer), 0);
    flight.detect_losses(now, path);
    return progress;
  }

  Instant now{1s};
  std::array<SentPacket, 8> entries;
  SentPool pool{entries};
  Path path;
  Flight flight{pool};
  Arrivals arrivals;
  Arrivals::Buffer buffer;
};

TEST_F(FlightTest, PacketIsLostAfterThreeLaterOnesAndIsResentFromAFullPool) {
  arrive({2, 3});
  EXPECT_EQ(flight.next_lost(), nullptr);
  arrive({4, 5, 6, 7, 8});
  while (!pool.full()) flight.add_lost(now, 100);
  ASSERT_EQ(flight.next_lost()->number, 1U);
  EXPECT_TRUE(arrive({flight.on_sent(now, path, 1, 9, false).transmission}));
  EXPECT_EQ(flight.lowest(), 100U);
  flight.clear(path);
  EXPECT_EQ(pool.size, 0U);
}

TEST_F(FlightTest, LostPacketsPrecedeTheRestOfALongRepair) {
  arrive({1, 2});
  flight.add_lost(now, 100);
  flight.add_lost(now, 101);
  arrive({5, 6, 7, 8});
  std::vector<std::uint64_t> order;
  for (; flight.next_lost() != nullptr; flight.drop_lost())
    order.push_back(flight.next_lost()->number);
  EXPECT_EQ(order, (std::vector<std::uint64_t>{3, 4, 100, 101}));
}

TEST_F(FlightTest, AfterReorderingOnlyTimeShowsALoss) {
  arrive({2});
  arrive({1, 4, 5, 6, 7, 8});
  EXPECT_EQ(flight.detect_losses(now, path), now + 5ms);
}

TEST_F(FlightTest, AckOfAProbeRevealsALostTailButIsNoProgress) {
  arrive({1, 2, 3, 4, 5, 6, 7});
  const Instant progress_at = std::exchange(now, flight.probe_time(path, {}));
  EXPECT_FALSE(arrive({flight.on_probe(now).transmission}));
  ASSERT_NE(flight.next_lost(), nullptr);
  EXPECT_EQ(flight.waiting_since(), progress_at);
}

TEST_F(FlightTest, ProbesThatAreAckedDoNotBackOff) {
  for (int count = 0; count < 6; ++count) flight.on_probe(now);
  const std::uint64_t probe = flight.on_probe(now).transmission;
  now += 10ms;
  arrive({probe});
  flight.on_sent(now, path, 1, 9, true);
  EXPECT_EQ(flight.probe_time(path, {}), now + path.timeout({}));
}

TEST_F(FlightTest, OneProbeFollowsAtOnceAfterTheLossOfALargePacket) {
  path.on_lost(now, {now, 1'400});
  EXPECT_LE(flight.probe_time(path, 1s), now);
  flight.on_probe(now);
  EXPECT_EQ(flight.probe_time(path, 100ms), now + path.timeout(100ms));
}

TEST_F(FlightTest, AckOfAnUnsentTransmissionIsIgnored) {
  EXPECT_FALSE(flight.on_ack(now, path, {.largest = 9}, 9));
  EXPECT_FALSE(flight.has_ack());
}

TEST_F(FlightTest, AckCoversExactlyItsSpan) {
  for (const std::uint64_t each : {1U, 1'000U, 489U, 488U}) arrivals.add(each);
  const TransportAck ack = arrivals.ack(buffer);
  for (std::uint64_t each = 0; each < 1'100; ++each)
    EXPECT_EQ(ack.has(each), each == 489 || each == 1'000) << each;
}

TEST(StallCause, IsTheQueueOnlyAfterRoundTripsHaveGrown) {
  Path path;
  path.on_round_trip({}, 2 * Path::ceiling_max);  // a long route
  EXPECT_EQ(stall_cause(path, false), stall_without_acks);
  path.on_round_trip({}, 4 * Path::ceiling_max);
  for (const bool acks : {false, true}) EXPECT_EQ(stall_cause(path, acks), stall_in_queue);
}

}  // namespace
}  // namespace starling
