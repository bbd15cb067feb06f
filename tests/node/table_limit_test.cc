#include "node/table_limit.h"

#include <gtest/gtest.h>

namespace starling::node {
namespace {

TEST(TableLimit, RefusalLastsUntilAComparisonWithSpace) {
  TableLimit limit(4);
  Stats stats;
  const auto ready = [&] {
    limit.check(stats);
    return limit.name().empty();
  };
  stats.members_alive = 4;
  EXPECT_TRUE(ready());
  ++stats.counters.members_refused;
  EXPECT_FALSE(ready());
  ++stats.counters.syncs_equal;
  EXPECT_FALSE(ready());
  stats.members_alive = stats.hosted_alive = 1;  // cut off
  stats.members_failed = 3;
  EXPECT_FALSE(ready());
  EXPECT_FALSE(ready());
  stats.members_failed = 0;  // reaped
  EXPECT_FALSE(ready());
  stats.members_alive = 3;
  EXPECT_FALSE(ready());
  EXPECT_FALSE(ready());
  ++stats.counters.syncs_completed;
  EXPECT_TRUE(ready());
}

}  // namespace
}  // namespace starling::node
