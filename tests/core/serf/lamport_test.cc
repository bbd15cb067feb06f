#include "core/serf/lamport.h"

#include <gtest/gtest.h>

#include "tests/support/vectors.h"

namespace starling {
namespace {

TEST(LamportClock, MatchesSerfRecording) {
  LamportClock clock;
  for (const auto& step : test::load_vectors("serf.json")["lamport"]) {
    const std::string operation = step["op"];
    if (operation == "inc") {
      EXPECT_EQ(to_number(clock.increment()), step["after"].get<std::uint64_t>());
    } else if (operation == "witness") {
      clock.witness(LamportTime{step["v"].get<std::uint64_t>()});
    } else {
      ASSERT_EQ(operation, "time");
    }
    EXPECT_EQ(to_number(clock.time()), step["after"].get<std::uint64_t>());
  }
}

TEST(LamportClock, IgnoresTimeBeyondLeapLimit) {
  LamportClock clock(LamportTime{10});
  for (const std::uint64_t ahead : {LamportClock::leap_max + 1, UINT64_MAX - 10}) {
    const LamportTime time{10 + ahead};
    EXPECT_FALSE(clock.is_plausible(time));
    clock.witness(time);
    clock.witness_clock(time);
    EXPECT_LE(to_number(clock.time()), 11 + LamportClock::leap_max)
        << "at most one past the leap limit";
  }
  LamportClock other(LamportTime{10});
  other.witness(LamportTime{10 + LamportClock::leap_max});
  EXPECT_EQ(to_number(other.time()), 11 + LamportClock::leap_max);
}

TEST(LamportClock, AdoptsClusterTimeOnJoin) {
  LamportClock clock(LamportTime{10});
  const LamportTime late{LamportClock::leap_max * 1000};
  clock.join_clock(late);
  EXPECT_EQ(clock.time(), late);
  clock.join_clock(LamportTime{5});
  EXPECT_EQ(clock.time(), late) << "the clock never decreases";
  clock.join_clock(LamportTime{UINT64_MAX});
  EXPECT_EQ(clock.time(), late) << "a time above joined_max is ignored";
}

TEST(LamportClock, TreatsRemoteClockAsOnePastLastSeenTime) {
  LamportClock clock(LamportTime{1});
  clock.witness_clock(LamportTime{0});
  EXPECT_EQ(to_number(clock.time()), 1u);
  clock.witness_clock(LamportTime{9});
  EXPECT_EQ(to_number(clock.time()), 9u);
}

}  // namespace
}  // namespace starling
