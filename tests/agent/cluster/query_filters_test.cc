#include "agent/cluster/query_filters.h"

#include <gtest/gtest.h>

#include <array>
#include <vector>

#include "core/serf/query_filter.h"

namespace starling::agent {
namespace {

bool let(std::vector<std::string_view> names, std::vector<TagFilter> tags, const Tags& own,
         std::string* problem = nullptr) {
  std::array<std::byte, 4096> buffer, scratch;
  Writer out{MutableBytes(buffer)};
  const auto count = write_filters(names, tags, out, scratch);
  EXPECT_TRUE(count);
  const QueryFilters filters(BytesList(out.written(), *count));
  if (problem != nullptr) *problem = filters.problem();
  return filters.let("self", own);
}

TEST(QueryFilters, ExpressionsAreSearchedForAnywhere) {
  const Tags tags{{"role", "web-front"}, {"dc", "east"}};
  EXPECT_TRUE(let({}, {{"role", "b-f"}}, tags));
  EXPECT_TRUE(let({}, {{"role", "^web"}}, tags));
  EXPECT_FALSE(let({}, {{"role", "^front"}}, tags));
  EXPECT_TRUE(let({}, {{"role", "db|web"}}, tags));
  EXPECT_TRUE(let({}, {{"role", ""}}, tags));
}

TEST(QueryFilters, AMissingTagIsEmpty) {
  EXPECT_TRUE(let({}, {{"role", "^$"}}, {}));
  EXPECT_TRUE(let({}, {{"role", ".*"}}, {}));
  EXPECT_FALSE(let({}, {{"role", "."}}, {}));
}

TEST(QueryFilters, AllMustAgree) {
  const Tags tags{{"role", "web"}, {"dc", "east"}};
  EXPECT_TRUE(let({"self"}, {{"role", "web"}, {"dc", "east"}}, tags));
  EXPECT_FALSE(let({"self"}, {{"role", "web"}, {"dc", "west"}}, tags));
  EXPECT_FALSE(let({"other"}, {{"role", "web"}}, tags));
  EXPECT_TRUE(let({"other", "self"}, {}, {}));
}

TEST(QueryFilters, WhatDoesNotCompileMatchesNobodyAndIsSaid) {
  std::string problem;
  EXPECT_FALSE(let({}, {{"role", "(web"}}, {{"role", "web"}}, &problem));
  EXPECT_TRUE(problem.starts_with("failed to filter query regex ((web): ")) << problem;
}

// Each of these would hold the caller up for a second or more, or for a second with each value.
TEST(QueryFilters, WhatTakesLongMatchesNobody) {
  std::string problem;
  const std::string letters(400, 'x');
  EXPECT_FALSE(let({}, {{"role", R"((\pL{99}\pL{99})?)"}}, {{"role", letters}}, &problem));
  EXPECT_NE(problem.find("too large"), std::string::npos) << problem;
  EXPECT_FALSE(let({}, {{"role", R"(\C{1000})"}}, {{"role", letters}}));
  // Many, each of which is permitted.
  const std::vector<TagFilter> many(20, {"role", R"(\pL*)"});
  EXPECT_FALSE(let({}, many, {{"role", "x"}}, &problem));
  EXPECT_NE(problem.find("too large"), std::string::npos) << problem;
}

TEST(QueryFilters, OrdinaryOnesAreFarFromTheBounds) {
  const Tags tags{{"role", "web"}, {"version", "1.22.333"}, {"host", std::string(60, 'h')}};
  EXPECT_TRUE(let({},
                  {{"role", "^(web|db|cache|queue|search|mail|dns|proxy|monitor|backup)$"},
                   {"version", R"(^1\.[0-9]{1,3}\.[0-9]{1,4}(-[a-z0-9.]{1,20})?$)"},
                   {"host", R"(^[\pL\pN._-]+$)"}},
                  tags));
}

}  // namespace
}  // namespace starling::agent
