#include "agent/handlers/backpressure.h"

#include <gtest/gtest.h>

namespace starling::agent {
namespace {

using namespace std::chrono_literals;

struct BackpressureFixture {
  static constexpr std::size_t full = Backpressure::full_bytes;
  EventLoop loop;
  Log log{LogLevel::err, [](std::string_view) {}};
  bool paused = false;
  Backpressure backpressure{loop, log, [this](bool pause) { paused = pause; }};
  Backpressure::Consumer consumer{backpressure, "a"};

  // Runs the loop until the pause ends or `limit` passes, and returns the elapsed time.
  Duration wait(Duration limit, bool with_progress) {
    const Instant start = EventLoop::now();
    while (paused && EventLoop::now() - start < limit) {
      if (with_progress) consumer.sent(full);
      loop.run_once(10ms);
    }
    return EventLoop::now() - start;
  }
};

TEST(Backpressure, FullConsumerPausesUntilHalfIsFreeOrItIsDestroyed) {
  BackpressureFixture f;
  f.consumer.added(f.full - 1, 100);
  EXPECT_FALSE(f.paused);
  f.consumer.added(f.full, 100);
  f.consumer.sent(f.full / 2 + 1);
  EXPECT_TRUE(f.paused);
  {
    Backpressure::Consumer other(f.backpressure, "b");
    other.added(f.full, 100);
    f.consumer.sent(f.full / 2);
    EXPECT_TRUE(f.paused);
  }
  EXPECT_FALSE(f.paused);
}

TEST(Backpressure, StalledConsumerStopsPausing) {
  BackpressureFixture f;
  f.consumer.added(f.full, 100);
  EXPECT_GE(f.wait(1min, false), Backpressure::stall_time);
  EXPECT_FALSE(f.paused);
  EXPECT_TRUE(f.log.ring().back().text.contains("client=a reason=stalled"));
  f.consumer.sent(0);
  f.consumer.added(f.full, 100);
  EXPECT_FALSE(f.paused);
}

TEST(Backpressure, ConsumerWithProgressStopsPausingOnlyIfAnotherWaits) {
  BackpressureFixture f;
  f.consumer.added(f.full, 100);
  f.wait(2200ms, true);
  EXPECT_TRUE(f.paused);
  Backpressure::Consumer other(f.backpressure, "b");
  other.added(100, 100);
  EXPECT_GE(f.wait(1min, true), 1900ms);
  EXPECT_FALSE(f.paused);
}

TEST(Backpressure, LargeEventsLeaveSpaceForSmallOnes) {
  BackpressureFixture f;
  constexpr std::size_t large = 16U << 20;
  f.consumer.added(large, large);
  EXPECT_TRUE(f.consumer.admits(large, large));
  f.consumer.added(2 * large, large);
  EXPECT_TRUE(f.consumer.admits(2 * large, 100));
  EXPECT_FALSE(f.consumer.admits(2 * large, large));
  EXPECT_FALSE(f.consumer.admits(2 * large, 100)) << "the gap must come first";
  EXPECT_TRUE(f.consumer.sent(0));
  EXPECT_TRUE(f.consumer.admits(0, large));
}

}  // namespace
}  // namespace starling::agent
