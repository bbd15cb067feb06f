#include "node/member/base/short_text.h"

#include <gtest/gtest.h>

namespace starling::member {
namespace {

TEST(ShortText, KeepsItsContentAcrossTheInlineLimit) {
  ShortText text;
  std::string expected;
  for (std::size_t i = 0; i < ShortText::inline_bytes_max + 3; ++i)
    ASSERT_EQ(std::string_view(text += static_cast<char>(i)), expected += static_cast<char>(i));
  EXPECT_EQ(std::string_view(ShortText() += expected), expected);
}

}  // namespace
}  // namespace starling::member
