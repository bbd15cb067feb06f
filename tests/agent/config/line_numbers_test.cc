#include "agent/config/line_numbers.h"

#include <gtest/gtest.h>

namespace starling::agent {
namespace {

TEST(JsonLineNumbers, MapsKeysAndElementsToLines) {
  EXPECT_EQ(
      json_line_numbers("{\"A\": 1,\n\n \"b\": [1,\n {\"C\":\n2}],\n\"d\\u0041\": null} x"),
      (JsonLineNumbers{{"a", 1}, {"b", 3}, {"b[0]", 3}, {"b[1]", 4}, {"b[1][C]", 4}, {"da", 6}}));
}

TEST(JsonLineNumbers, IgnoresBracketsInStrings) {
  EXPECT_EQ(json_line_numbers("{\"a\": \"}\\\"\\n{\",\n\"b\": \"]\"}"),
            (JsonLineNumbers{{"a", 1}, {"b", 2}}));
}

TEST(JsonLineNumbers, StopsAtMalformedInput) {
  EXPECT_EQ(json_line_numbers("{\"a\": 1,\n\"b\" 2,\n\"c\": 3}"), (JsonLineNumbers{{"a", 1}}));
  EXPECT_TRUE(json_line_numbers("").empty());
  EXPECT_TRUE(json_line_numbers("\"").empty());
  EXPECT_TRUE(json_line_numbers(std::string(100'000, '[')).size() <= line_numbers_depth_max);
}

TEST(JsonLineNumbers, SkipsDeeplyNestedValues) {
  const JsonLineNumbers lines =
      json_line_numbers("{\"a\":{\"b\":{\"c\":{\"d\":{\"e\":1}}}},\n\"z\":1}");
  EXPECT_TRUE(lines.contains("a[b][c][d]"));
  EXPECT_FALSE(lines.contains("a[b][c][d][e]"));
  EXPECT_EQ(lines.at("z"), 2U);
}

}  // namespace
}  // namespace starling::agent
