// Tests the memory and the timer ids of core/sync.
#include "core/sync/sync.h"

#include <gtest/gtest.h>

#include "core/sync/state.h"
#include "tests/support/component_needs.h"
#include "tests/support/lone_node.h"

namespace starling::test {
namespace {

TEST(SyncComponent, ArenaUseMatchesDeclaredNeeds) {
  expect_arena_use_matches(sync_needs, [](const ComponentSetup& setup, Components& others) {
    return make_sync(setup, *others.membership, *others.event_gossip);
  });
}

TEST(SyncComponent, LastTimerEndsDeclaredRange) {
  const EngineOptions options = LoneNode::options_named("me");
  BareShard shard(options);
  const Components& components = shard.components();
  EXPECT_EQ(components.sync->session_timer(options.capacity.streams_max - 1),
            TimerId{components.timers.sync + sync_needs(options).timers - 1});
}

}  // namespace
}  // namespace starling::test
