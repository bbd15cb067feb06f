#include "core/transport/path.h"

#include <gtest/gtest.h>

namespace starling {
namespace {

using namespace std::chrono_literals;

// Sends one window per round trip.
struct PathRounds {
  Path path;
  Instant now{1s};

  void run(int rounds, Duration round_trip, double loss = 0,
           std::uint32_t packets_max = UINT32_MAX) {
    for (; rounds > 0; --rounds) {
      const std::uint32_t sent = std::min(path.window(), packets_max);
      const auto lost = static_cast<std::uint32_t>(sent * loss);
      const Path::Packet packet{now, 1'000};
      for (std::uint32_t i = 0; i < sent; ++i) path.on_sent(now, i);
      now += round_trip;
      path.on_round_trip(now, round_trip);
      path.release(sent, sent);
      for (std::uint32_t i = 0; i < lost; ++i) path.on_lost(now, packet);
      if (lost < sent) path.on_acked(now, sent - lost, packet);
    }
  }
};

TEST(Path, WindowGrowsOnlyWhileItIsUsed) {
  PathRounds link;
  link.run(20, 10ms, 0, 1);
  EXPECT_EQ(link.path.window(), Path::window_initial);
  link.run(12, 10ms);
  EXPECT_EQ(link.path.window(), Path::window_max);
}

TEST(Path, LossReducesTheWindowOnlyWithABacklogOrIfItIsHeavy) {
  for (const auto& [round_trip, loss, reduces] :
       {std::tuple(10ms, 0.05, false), {20ms, 0.05, true}, {10ms, 0.6, true}}) {
    PathRounds link;
    link.run(6, 10ms);
    link.run(2, round_trip, loss);
    EXPECT_EQ(link.path.take_changes().reductions > 0, reduces) << loss;
  }
}

TEST(Path, DelayAtSomeLossesOfARoundTripIsNoBacklog) {
  for (const Duration first_delay : {100ms, 130ms}) {
    PathRounds link;
    link.run(8, 100ms);
    const Path::Packet packet{link.now, 1'000};
    link.path.on_round_trip(link.now + first_delay, first_delay);
    link.path.on_lost(link.now + first_delay, packet);
    for (int i = 0; i < 8; ++i) link.path.on_round_trip(link.now + 130ms, 130ms);
    link.path.on_lost(link.now + 130ms, packet);
    EXPECT_EQ(link.path.take_changes().reductions, first_delay == 130ms ? 1U : 0U);
  }
}

TEST(Path, LossBelowThePeakOfALongQueueAllowsALargerBacklog) {
  for (const Duration later : {200ms, 140ms}) {
    PathRounds link;
    link.run(1, 20ms);
    link.run(10, 200ms);
    for (int i = 0; i < 40; ++i) link.run(1, later, 1.01 / link.path.window());
    EXPECT_EQ(link.path.window() > 60, later == 140ms) << link.path.window();
  }
}

TEST(Path, FrequentLossAtTheQueuesPeakEndsTheLargerBacklog) {
  PathRounds link;
  link.run(1, 20ms);
  link.run(10, 200ms);
  for (int i = 0; i < 40; ++i) link.run(1, 140ms, 1.01 / link.path.window());
  link.run(25, 200ms, 0.07);
  EXPECT_LT(link.path.window(), 40U);
}

TEST(Path, DelayReducesTheWindowOnlyAboveTheCeiling) {
  for (const Duration detect_time : {0ms, 200ms}) {
    PathRounds link{Path(Path::ceiling_for(detect_time))};
    link.run(6, 10ms);
    for (int round = 0; round < 30; ++round) link.run(1, 300ms + round % 2 * 40ms);
    EXPECT_EQ(link.path.window() == Path::window_min, detect_time != 0ms);
  }
}

TEST(Path, LongerRouteBecomesTheBase) {
  PathRounds link;
  link.run(6, 10ms);
  link.run(16, 700ms);
  EXPECT_EQ(link.path.base(), 700ms);
  EXPECT_GT(link.path.window(), 100U);
}

TEST(Path, WindowIsPacedAndSharedAmongStreams) {
  PathRounds link;
  link.run(6, 100ms);
  const std::uint32_t window = link.path.window();
  for (std::uint32_t sent = 0; sent + 1 < window; ++sent) link.path.on_sent(link.now, sent);
  EXPECT_GT(link.path.send_time(window - 1), link.now + 40ms);
  EXPECT_LE(link.path.send_time(0), link.now);
  link.path.on_sent(link.now, 0);
  EXPECT_EQ(link.path.send_time(window - 1), Instant::max());
  EXPECT_NE(link.path.send_time(1), Instant::max());
}

TEST(Path, RepeatedLossOfLargePacketsMakesItNarrowUntilOnePasses) {
  PathRounds link;
  link.run(4, 10ms, 1);
  link.path.on_acked(link.now, 1, {link.now, 600});
  EXPECT_FALSE(link.path.is_narrow(link.now));
  link.run(1, 10ms, 1);
  EXPECT_FALSE(link.path.take_changes().narrowed);
  link.run(1, 10ms);
  EXPECT_TRUE(link.path.is_narrow(link.now) && link.path.take_changes().narrowed);
  link.now += Path::narrow_time;
  link.run(1, 10ms, 1);
  EXPECT_TRUE(link.path.is_narrow(link.now));
  link.now += Path::narrow_time;
  link.run(1, 10ms);
  link.run(1, 10ms, 1);
  EXPECT_FALSE(link.path.is_narrow(link.now));
}

}  // namespace
}  // namespace starling
