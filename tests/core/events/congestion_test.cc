#include "core/events/congestion.h"

#include <gtest/gtest.h>

namespace starling {
namespace {

using namespace std::chrono_literals;

// Acks one full window with the given queueing delay and loss.
struct WindowRounds {
  CongestionWindow window;
  Instant now{1s};
  std::uint32_t sent = 0, received = 0;

  void run(int rounds, Duration delay, std::uint32_t loss_percent) {
    for (; rounds > 0; --rounds) {
      now += 1ms + delay;
      sent += window.packets();
      received += window.packets() * (100 - loss_percent) / 100;
      window.on_full();
      window.on_ack(now,
                    {.round_trip = 1ms + delay, .base = 1ms, .sent = sent, .received = received});
    }
  }
};

TEST(Congestion, WindowGrowsDespiteLightLoss) {
  WindowRounds link;
  link.run(10, 0ms, 10);
  EXPECT_EQ(link.window.packets(), CongestionWindow::packets_max);
}

TEST(Congestion, WindowShrinksWithQueueingDelayOrHeavyLoss) {
  WindowRounds delayed, lossy;
  delayed.run(10, 30ms, 0);
  EXPECT_EQ(delayed.window.packets(), CongestionWindow::packets_min);
  lossy.run(10, 0ms, 0);
  lossy.run(6, 0ms, 40);
  EXPECT_LT(lossy.window.packets(), CongestionWindow::packets_max / 8);
}

TEST(Congestion, UnusedWindowDoesNotGrow) {
  CongestionWindow window;
  window.on_ack(Instant{1s}, {.round_trip = 1ms, .base = 1ms});
  EXPECT_EQ(window.packets(), CongestionWindow::packets_initial);
}

TEST(Congestion, StampMeasuresAgeAcrossItsWrapAround) {
  const Instant before_wrap{Duration((std::int64_t{1} << 34) - 1'000'000)};
  const SendStamp stamp(before_wrap, 4'097);
  EXPECT_EQ(stamp.sent(), 1u);
  EXPECT_LT(std::chrono::abs(stamp.age(before_wrap + 5ms) - 5ms), 20us);
}

TEST(Congestion, BaseFollowsALongerRoute) {
  RoundTrips times;
  times.add(Instant{}, 1ms);
  times.add(Instant{31s}, 50ms);
  EXPECT_EQ(times.base(), 1ms);
  times.add(Instant{62s}, 50ms);
  EXPECT_EQ(times.base(), 50ms);
}

}  // namespace
}  // namespace starling
