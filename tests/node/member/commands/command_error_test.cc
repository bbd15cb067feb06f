#include "node/member/commands/command_error.h"

#include <gtest/gtest.h>

namespace starling::member {
namespace {

std::string error_of(CommandResult result, std::string_view text = "") {
  return command_error({.result = result, .text = text}, "too slow");
}

TEST(CommandError, EmptyOnSuccess) {
  EXPECT_EQ(error_of(CommandResult::ok), "");
}

TEST(CommandError, EveryFailureHasAMessage) {
  EXPECT_EQ(error_of(CommandResult::broadcast_timeout, "other"), "too slow");
  EXPECT_EQ(error_of(CommandResult::leave_in_progress), "Leave already in progress");
  EXPECT_EQ(error_of(CommandResult::name_taken, "in words"), "in words");
  for (int i = 0; i <= static_cast<int>(CommandResult::no_capacity); ++i) {
    const auto result = static_cast<CommandResult>(i);
    if (result == CommandResult::ok) continue;
    EXPECT_NE(error_of(result), "") << i;
  }
}

}  // namespace
}  // namespace starling::member
