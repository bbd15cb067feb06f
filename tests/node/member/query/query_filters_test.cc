#include "node/member/query/query_filters.h"

#include <gtest/gtest.h>

#include <array>
#include <vector>

#include "core/serf/query_filter.h"

namespace starling::member {
namespace {

bool filters_accept(std::vector<std::string_view> names, std::vector<TagFilter> tags,
                    const Tags& own, std::string* error = nullptr) {
  std::array<std::byte, 4096> buffer, scratch;
  Writer out{MutableBytes(buffer)};
  const auto count = write_filters(names, tags, out, scratch);
  EXPECT_TRUE(count);
  const QueryFilters filters(BytesList(out.written(), *count), compile_simple_expression);
  if (error != nullptr) *error = filters.error();
  return filters.accepts("self", own).value_or(false);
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

TEST(QueryFilters, EvaluationAboveTheStepLimitMatchesNothing) {
  const std::string expression = "x|" + std::string(400, 'y');
  EXPECT_TRUE(filters_accept({}, {{"role", expression}}, {{"role", "x"}}));
  EXPECT_FALSE(filters_accept({}, {{"role", expression}}, {{"role", std::string(400, 'x')}}));
}

}  // namespace
}  // namespace starling::member
