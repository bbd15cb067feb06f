#include "io/accept_pause.h"

#include <gtest/gtest.h>

namespace starling::io {

namespace {

using std::chrono::milliseconds;

TEST(AcceptPause, DelayDoublesPerFailureUpToOneSecond) {
  AcceptPause pause;
  Instant now{};
  for (const int expected_ms : {5, 10, 20, 40, 80, 160, 320, 640, 1000, 1000}) {
    EXPECT_TRUE(pause.failed(EMFILE, now));
    EXPECT_EQ(pause.until(), now + milliseconds(expected_ms));
    now = pause.until();
    pause.end_if_over(now);
    EXPECT_FALSE(pause.active());
  }
  pause.succeeded();
  EXPECT_TRUE(pause.failed(ENOMEM, now));
  EXPECT_EQ(pause.until(), now + milliseconds(5));
}

TEST(AcceptPause, FailureDuringPauseDoesNotExtendIt) {
  AcceptPause pause;
  EXPECT_TRUE(pause.failed(ENFILE, Instant{}));
  EXPECT_FALSE(pause.failed(ENFILE, Instant{milliseconds(4)}));
  EXPECT_EQ(pause.until(), Instant{milliseconds(5)});
  pause.end_if_over(Instant{milliseconds(4)});
  EXPECT_TRUE(pause.active());
}

TEST(AcceptPause, AbortedConnectionStartsNoPause) {
  AcceptPause pause;
  EXPECT_FALSE(pause.failed(ECONNABORTED, Instant{}));
  EXPECT_FALSE(pause.active());
}

}  // namespace

}  // namespace starling::io
