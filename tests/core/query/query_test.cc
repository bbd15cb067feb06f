// Tests the memory and the timer ids of core/query.
#include "core/query/query.h"

#include <gtest/gtest.h>

#include "core/query/state.h"
#include "tests/support/component_needs.h"
#include "tests/support/lone_node.h"

namespace starling::test {
namespace {

TEST(QueryComponent, ArenaUseMatchesDeclaredNeeds) {
  expect_arena_use_matches(
      query_needs, [](const ComponentSetup& setup, Components&) { return make_query(setup); });
}

TEST(QueryComponent, LastTimerEndsDeclaredRange) {
  const EngineOptions options = LoneNode::options_named("me");
  BareShard shard(options);
  const Components& components = shard.components();
  EXPECT_EQ(components.query->repeat_timer(),
            TimerId{components.timers.query + query_needs(options).timers - 1});
}

}  // namespace
}  // namespace starling::test
