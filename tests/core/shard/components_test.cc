// Tests that timers reach the component that owns them.
#include "core/shard/components.h"

#include <gtest/gtest.h>

#include "core/gossip/state.h"
#include "core/membership/state.h"
#include "core/sync/state.h"
#include "tests/support/bare_shard.h"
#include "tests/support/lone_node.h"

namespace starling::test {
namespace {

TEST(ShardComponents, PeriodicTimerIsRearmedByItsOwner) {
  const EngineOptions options = LoneNode::options_named("me");
  BareShard shard(options);
  Components& components = shard.components();
  for (const TimerId id : {components.gossip->timer(GossipTimer::queue_check),
                           components.membership->timer(MembershipTimer::reap),
                           components.sync->timer(SyncTimer::push_pull),
                           components.sync->timer(SyncTimer::reconnect)}) {
    EXPECT_FALSE(shard.state().wheel.armed(id));
    components.fire(Instant{}, id);
    EXPECT_TRUE(shard.state().wheel.armed(id));
  }
}

}  // namespace
}  // namespace starling::test
