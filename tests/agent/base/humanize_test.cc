#include "agent/base/humanize.h"

#include <gtest/gtest.h>

namespace starling::agent {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

TEST(Humanize, GroupsDigits) {
  EXPECT_EQ(grouped(0), "0");
  EXPECT_EQ(grouped(999), "999");
  EXPECT_EQ(grouped(1'000), "1 000");
  EXPECT_EQ(grouped(1'234'567), "1 234 567");
}

TEST(Humanize, FormatsBytes) {
  EXPECT_EQ(bytes_text(0), "0 B");
  EXPECT_EQ(bytes_text(1023), "1023 B");
  EXPECT_EQ(bytes_text(1536), "1.50 KiB");
  EXPECT_EQ(bytes_text(20.0 * (1u << 30)), "20.0 GiB");
  EXPECT_EQ(bytes_text(300.0 * (1u << 20)), "300 MiB");
}

TEST(Humanize, FormatsDurations) {
  EXPECT_EQ(time_text(std::chrono::microseconds(3'210)), "3.2 ms");
  EXPECT_EQ(time_text(milliseconds(53)), "53 ms");
  EXPECT_EQ(time_text(std::chrono::microseconds(999'600)), "1.00 s");
  EXPECT_EQ(time_text(milliseconds(1'230)), "1.23 s");
  EXPECT_EQ(time_text(milliseconds(12'340)), "12.3 s");
  EXPECT_EQ(time_text(seconds(125)), "2m05s");
  EXPECT_EQ(time_text(seconds(3'725)), "1h02m");
}

TEST(Humanize, BarHasFixedWidthAtEveryEighth) {
  for (int eighths = 0; eighths <= 80; ++eighths) {
    EXPECT_EQ(columns_of(bar(eighths / 80.0, 10)), 10u) << eighths;
  }
  EXPECT_EQ(bar(0, 4), "    ");
  EXPECT_EQ(bar(1, 4), "████");
  EXPECT_EQ(bar(2, 4), "████");
  EXPECT_EQ(bar(0.5, 4), "██  ");
  EXPECT_EQ(bar(0.125, 2), "▎ ");
}

TEST(Humanize, TruncationPreservesEscapeSequences) {
  EXPECT_EQ(fit_to_width("abc", 5), "abc  ");
  EXPECT_EQ(fit_to_width("abcdef", 3), "abc");
  EXPECT_EQ(fit_to_width("▁▂▃", 2), "▁▂");
  EXPECT_EQ(fit_to_width("\x1b[31mabcdef\x1b[0m", 3), "\x1b[31mabc\x1b[0m");
  EXPECT_EQ(columns_of("\x1b[31mab\x1b[0m"), 2u);
}

}  // namespace
}  // namespace starling::agent
