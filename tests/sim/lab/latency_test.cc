#include "sim/lab/latency.h"

#include <gtest/gtest.h>

namespace starling::sim::lab {
namespace {

using std::chrono::microseconds;
using std::chrono::milliseconds;

TEST(LabLatency, SamplesUniformlyWithinBounds) {
  const Latency latency = Latency::of(Profile::wan);
  Random random(2);
  Duration sum{};
  for (int i = 0; i < 10'000; ++i) {
    const Duration one = latency.sample(1, 2, random);
    EXPECT_GE(one, milliseconds(20));
    EXPECT_LE(one, milliseconds(120));
    sum += one;
  }
  EXPECT_NEAR(static_cast<double>((sum / 10'000).count()), 70e6, 1e6);
  EXPECT_EQ(latency.mean(), milliseconds(70));
}

TEST(LabLatency, ParsesTableOfSites) {
  const auto latency = Latency::measured(
      "# round trips in ms\n"
      "place, berlin, tokyo\n"
      "berlin, 0.4, 240\n"
      "tokyo,  238, 0.5\n");
  ASSERT_TRUE(latency) << latency.error();
  EXPECT_EQ(latency->sites(), 2u);
  Random random(1);
  EXPECT_EQ(latency->sample(0, 1, random), milliseconds(120));
  EXPECT_EQ(latency->sample(3, 4, random), milliseconds(119));  // members are assigned round-robin
  EXPECT_EQ(latency->sample(2, 4, random), microseconds(200));
  EXPECT_EQ(latency->low(), microseconds(200));
  EXPECT_EQ(latency->high(), milliseconds(120));
}

TEST(LabLatency, ParsesListOfRoundTrips) {
  const auto latency = Latency::measured("10\n20\n30\n");
  ASSERT_TRUE(latency) << latency.error();
  EXPECT_EQ(latency->sites(), 0u);
  EXPECT_EQ(latency->mean(), milliseconds(10));
  Random random(1);
  bool longest = false;
  for (int i = 0; i < 100; ++i) longest |= latency->sample(0, 1, random) == milliseconds(15);
  EXPECT_TRUE(longest);
}

TEST(LabLatency, RejectsInvalidTableWithMessage) {
  const auto error = [](std::string_view text) { return Latency::measured(text).error(); };
  EXPECT_EQ(error("places: none\n"), "no round-trip times found");
  EXPECT_EQ(error("1 2\n3\n"), "line 2: expected 2 values as in the previous lines, found 1");
  EXPECT_EQ(error("1 2\n3 4\n5 6\n"), "the table must be square, but has 3 lines and 2 columns");
  EXPECT_EQ(error("1 -2\n"), "line 1: -2 is not a valid round-trip time in milliseconds");
  EXPECT_EQ(error("1 nan\n"), "line 1: nan is not a valid round-trip time in milliseconds");
}

}  // namespace
}  // namespace starling::sim::lab
