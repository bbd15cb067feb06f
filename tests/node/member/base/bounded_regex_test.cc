#include "node/member/base/bounded_regex.h"

#include <gtest/gtest.h>

#include "node/member/query/query_filters.h"

namespace starling::member {
namespace {

auto compiled(std::string_view text) {
  return RegexBudget(4'096).compile(text);
}

TEST(BoundedRegex, MatchesAnywhereInText) {
  const auto expression = compiled("b+c");
  ASSERT_TRUE(expression);
  EXPECT_TRUE(expression->partial_match("abbcd"));
  EXPECT_FALSE(expression->partial_match("abbd"));
  EXPECT_GT(expression->size(), 0U);
  EXPECT_LT(expression->size(), 20U);
}

TEST(BoundedRegex, ReportsSyntaxError) {
  EXPECT_EQ(compiled("(web").error(), "missing ): (web");
}

TEST(BoundedRegex, RejectsOversizedProgram) {
  for (const char* const bomb :
       {R"((\pL{99}\pL{99})?)", R"(\pL{30}\pN{30}\pL{30})", "(x{1000}){1000}"}) {
    EXPECT_FALSE(compiled(bomb)) << bomb;
  }
}

// RE2 would reject these with a different error, after tenths of a second.
TEST(BoundedRegex, RejectsExpensiveExpressionBeforeParsing) {
  for (const char* const part : {R"(\PL)", "a{0,999}", "a?", R"([ -\x{ffff}])"}) {
    std::string bomb = "(?i)";
    while (bomb.size() < 2'000) bomb += part;
    EXPECT_EQ(compiled(bomb + "(").error(), "the expressions are too large") << part;
  }
}

// RE2 merges them into one repetition, at a cost quadratic in its length.
TEST(BoundedRegex, RejectsManyOptionalRepetitions) {
  std::string bomb;
  for (int i = 0; i < 8; ++i) bomb += "a{0,1000}";
  EXPECT_FALSE(RegexBudget(16'384).compile(bomb));
  EXPECT_FALSE(compiled("a{0,1000}a{0,1000}"));
  EXPECT_TRUE(compiled(R"(^[a-z0-9-]{1,63}(\.[a-z0-9-]{1,63}){0,3}$)"));
  EXPECT_TRUE(compiled("[a-z]{1,255}-[0-9a-f]{64}"));
}

TEST(BoundedRegex, AcceptsListsOfPortsAndNames) {
  EXPECT_TRUE(compiled("8080,8081,8443,9090,9100,9200"));
  std::string names = "(?i)(?:x";
  for (int i = 0; i < 100; ++i) names += "|ip-10-0-1-" + std::to_string(i);
  EXPECT_TRUE(compiled(names + ")"));
}

TEST(BoundedRegex, ExpressionsShareOneBudget) {
  for (const char* const text : {"", "a{999}", R"(\pL)"}) {
    RegexBudget budget(4'096);
    int taken = 0;
    while (taken < 1'000 && budget.compile(text)) ++taken;
    EXPECT_GE(taken, 2) << text;
    EXPECT_LE(taken, 128) << text;
  }
}

bool regex_filters_accept(std::vector<std::string_view> names, std::vector<TagFilter> tags,
                          const Tags& own, std::string* error = nullptr) {
  std::array<std::byte, 4096> buffer, scratch;
  Writer out{MutableBytes(buffer)};
  const auto count = write_filters(names, tags, out, scratch);
  EXPECT_TRUE(count);
  const QueryFilters filters(BytesList(out.written(), *count), regex_tag_compiler());
  if (error != nullptr) *error = filters.error();
  return filters.accepts("self", own).value_or(false);
}

// Without limits, each of these would block the caller for a second or more, once or per value.
TEST(RegexTagCompiler, ExpensiveExpressionsMatchNothing) {
  std::string error;
  const std::string letters(400, 'x');
  EXPECT_FALSE(
      regex_filters_accept({}, {{"role", R"((\pL{99}\pL{99})?)"}}, {{"role", letters}}, &error));
  EXPECT_NE(error.find("too large"), std::string::npos) << error;
  EXPECT_FALSE(regex_filters_accept({}, {{"role", R"(\C{1000})"}}, {{"role", letters}}));
  // Each expression is within the limit, but their sum is not.
  const std::vector<TagFilter> many(20, {"role", R"(\pL*)"});
  EXPECT_FALSE(regex_filters_accept({}, many, {{"role", "x"}}, &error));
  EXPECT_NE(error.find("too large"), std::string::npos) << error;
}

TEST(RegexTagCompiler, TypicalExpressionsAreWithinLimits) {
  const Tags tags{{"role", "web"}, {"version", "1.22.333"}, {"host", std::string(60, 'h')}};
  EXPECT_TRUE(
      regex_filters_accept({},
                           {{"role", "^(web|db|cache|queue|search|mail|dns|proxy|monitor|backup)$"},
                            {"version", R"(^1\.[0-9]{1,3}\.[0-9]{1,4}(-[a-z0-9.]{1,20})?$)"},
                            {"host", R"(^[\pL\pN._-]+$)"}},
                           tags));
}

}  // namespace
}  // namespace starling::member
