// Tests the memory and the timer ids of core/event_gossip.
#include "core/event_gossip/event_gossip.h"

#include <gtest/gtest.h>

#include "core/event_gossip/state.h"
#include "tests/support/component_needs.h"
#include "tests/support/lone_node.h"

namespace starling::test {
namespace {

TEST(EventGossipComponent, ArenaUseMatchesDeclaredNeeds) {
  expect_arena_use_matches(event_gossip_needs, [](const ComponentSetup& setup, Components&) {
    return make_event_gossip(setup);
  });
}

TEST(EventGossipComponent, LastTimerEndsDeclaredRange) {
  const EngineOptions options = LoneNode::options_named("me");
  BareShard shard(options);
  const Components& components = shard.components();
  EXPECT_EQ(components.event_gossip->timer(EventGossipTimer::event_trace),
            TimerId{components.timers.event_gossip + event_gossip_needs(options).timers - 1});
}

}  // namespace
}  // namespace starling::test
