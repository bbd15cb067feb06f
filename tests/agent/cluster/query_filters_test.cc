#include "agent/cluster/query_filters.h"

#include <gtest/gtest.h>

#include <array>
#include <vector>

#include "core/serf/query_filter.h"

namespace starling::agent {
namespace {

bool filters_accept(std::vector<std::string_view> names, std::vector<TagFilter> tags,
                    const Tags& own, std::string* error = nullptr) {
  std::array<std::byte, 4096> buffer, scratch;
  Writer out{MutableBytes(buffer)};
  const auto count = write_filters(names, tags, out, scratch);
  EXPECT_TRUE(count);
  const QueryFilters filters(BytesList(out.written(), *count));
  if (error != nullptr) *error = filters.error();
  return filters.accepts("self", own);
}

TEST(QueryFilters, ExpressionsAreNotAnchored) {
  const Tags tags{{"role", "web-front"}, {"dc", "east"}};
  EXPECT_TRUE(filters_accept({}, {{"role", "b-f"}}, tags));
  EXPECT_TRUE(filters_accept({}, {{"role", "^web"}}, tags));
  EXPECT_FALSE(filters_accept({}, {{"role", "^front"}}, tags));
  EXPECT_TRUE(filters_accept({}, {{"role", "db|web"}}, tags));
  EXPECT_TRUE(filters_accept({}, {{"role", ""}}, tags));
}

TEST(QueryFilters, MissingTagMatchesAsEmpty) {
  EXPECT_TRUE(filters_accept({}, {{"role", "^$"}}, {}));
  EXPECT_TRUE(filters_accept({}, {{"role", ".*"}}, {}));
  EXPECT_FALSE(filters_accept({}, {{"role", "."}}, {}));
}

TEST(QueryFilters, AllFiltersMustMatch) {
  const Tags tags{{"role", "web"}, {"dc", "east"}};
  EXPECT_TRUE(filters_accept({"self"}, {{"role", "web"}, {"dc", "east"}}, tags));
  EXPECT_FALSE(filters_accept({"self"}, {{"role", "web"}, {"dc", "west"}}, tags));
  EXPECT_FALSE(filters_accept({"other"}, {{"role", "web"}}, tags));
  EXPECT_TRUE(filters_accept({"other", "self"}, {}, {}));
}

TEST(QueryFilters, InvalidExpressionMatchesNothingAndReportsError) {
  std::string error;
  EXPECT_FALSE(filters_accept({}, {{"role", "(web"}}, {{"role", "web"}}, &error));
  EXPECT_TRUE(error.starts_with("failed to filter query regex ((web): ")) << error;
}

// Without limits, each of these would block the caller for a second or more, once or per value.
TEST(QueryFilters, ExpensiveExpressionsMatchNothing) {
  std::string error;
  const std::string letters(400, 'x');
  EXPECT_FALSE(filters_accept({}, {{"role", R"((\pL{99}\pL{99})?)"}}, {{"role", letters}}, &error));
  EXPECT_NE(error.find("too large"), std::string::npos) << error;
  EXPECT_FALSE(filters_accept({}, {{"role", R"(\C{1000})"}}, {{"role", letters}}));
  // Each expression is within the limit, but their sum is not.
  const std::vector<TagFilter> many(20, {"role", R"(\pL*)"});
  EXPECT_FALSE(filters_accept({}, many, {{"role", "x"}}, &error));
  EXPECT_NE(error.find("too large"), std::string::npos) << error;
}

TEST(QueryFilters, TypicalExpressionsAreWithinLimits) {
  const Tags tags{{"role", "web"}, {"version", "1.22.333"}, {"host", std::string(60, 'h')}};
  EXPECT_TRUE(
      filters_accept({},
                     {{"role", "^(web|db|cache|queue|search|mail|dns|proxy|monitor|backup)$"},
                      {"version", R"(^1\.[0-9]{1,3}\.[0-9]{1,4}(-[a-z0-9.]{1,20})?$)"},
                      {"host", R"(^[\pL\pN._-]+$)"}},
                     tags));
}

}  // namespace
}  // namespace starling::agent
