#include "node/member/log/level.h"

#include <gtest/gtest.h>

namespace starling::member {
namespace {

TEST(LogLevel, NamesAreCaseInsensitive) {
  EXPECT_EQ(log_level_from("wArN"), LogLevel::warn);
  EXPECT_FALSE(log_level_from("warning"));
}

}  // namespace
}  // namespace starling::member
