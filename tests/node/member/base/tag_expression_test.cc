#include "node/member/base/tag_expression.h"

#include <gtest/gtest.h>

namespace starling::member {
namespace {

// tests/fuzz/tag_expression_fuzz.cc compares the matcher with RE2.
TEST(SimpleExpression, MatchesItsSubset) {
  struct Case {
    const char *expression, *matching, *other;
  };
  for (const Case& c : {Case{"eb", "web", "we"}, Case{"^web$", "web", "web1"},
                        Case{"^a|b$", "xb", "ba"}, Case{"^(web|db)-(?:1|2)$", "db-2", "db-3"},
                        Case{"a.*c", "abbc", "a\nc"}, Case{"^.$", "\u00e9", "ab"},
                        Case{"^\\d{2}$", "12", "123"}, Case{"^a{1,2}b{2,}$", "abbb", "aab"},
                        Case{"1\\.2", "1.2", "132"}, Case{"^ab+c?$", "abb", "ac"},
                        Case{"^web-[0-9]+$", "web-12", "web-1a"}, Case{"^[^a-c.]$", "\u00e9", "."},
                        Case{"^[]\\d*-]+$", "]1*-", "+"}, Case{"^\\w+\\d$", "a_Z1", "a-1"}}) {
    const TagExpression compiled = compile_simple_expression(c.expression).value();
    EXPECT_TRUE(compiled.partial_match(c.matching)) << c.expression;
    EXPECT_FALSE(compiled.partial_match(c.other)) << c.expression;
  }
}

TEST(SimpleExpression, RejectsOtherSyntax) {
  for (const char* text :
       {"[a", "[]", "[b-a]", "[a-\\d]", "[[:alpha:]]", "a{2,1}", "a{1001}", "a{02}", "a{2}*",
        "\\pL", "a\\", "((a))", "(a)*", "(?i)a", "(a", "a)", "*", "a**", "\xff"}) {
    EXPECT_FALSE(compile_simple_expression(text)) << text;
  }
  EXPECT_FALSE(compile_simple_expression(std::string(tag_instructions_max + 1, 'a')));
}

TEST(SimpleExpression, RepeatedWildcardsDoNotBacktrack) {
  std::string expression;
  for (int i = 0; i < 100; ++i) expression += ".*a";
  EXPECT_FALSE(compile_simple_expression(expression + "b")->partial_match(std::string(400, 'a')));
}

}  // namespace
}  // namespace starling::member
