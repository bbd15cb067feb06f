#include "node/limits/table.h"

#include <gtest/gtest.h>

#include <set>

namespace starling::node {
namespace {

TEST(LimitTable, NamesAreUniqueAndReadinessErrorsNameAnOption) {
  std::set<std::string_view> names;
  for (const LimitRow& row : limit_table()) {
    EXPECT_TRUE(names.insert(row.name).second) << row.name;
    EXPECT_FALSE(row.unready && row.option.empty()) << row.name;
  }
}

}  // namespace
}  // namespace starling::node
