#include "node/member/base/format.h"

#include <gtest/gtest.h>

namespace starling::member {
namespace {

TEST(FormatText, ReplacesPlaceholdersOfThePatternOnly) {
  EXPECT_EQ(format_text("{} {} {}.", "{}", std::string("b"), true), "{} b true.");
  EXPECT_EQ(format_text("{} {}", INT64_MIN, UINT64_MAX),
            "-9223372036854775808 18446744073709551615");
  EXPECT_EQ(format_text("{} {}", 1), "1 {}");
  EXPECT_EQ(format_text("{}", 1, 2), "1");
}

}  // namespace
}  // namespace starling::member
