#include "core/state/cookie.h"

#include <gtest/gtest.h>

#include "tests/support/arena_block.h"
#include "tests/support/lone_node.h"
#include "tests/support/peer_messages.h"

namespace starling::test {
namespace {

TEST(Cookie, DependsOnAddressButNotOnItsEncoding) {
  const EngineOptions options = LoneNode::options_named("me");
  ArenaBlock memory(ShardState::footprint(options) + (8 << 20));
  ShardState node(memory.arena(), options, Instant{},
                  EventWriter(std::move(make_ring(memory.arena(), 4 << 20).first)));
  const IpAddress one = IpAddress::v4(10, 0, 0, 1);
  EXPECT_EQ(cookie_for(node, one), cookie_for(node, one));
  EXPECT_EQ(cookie_for(node, one), cookie_for(node, mapped_into_16(one)));
  EXPECT_NE(cookie_for(node, one), cookie_for(node, IpAddress::v4(10, 0, 0, 2)));
  EXPECT_NE(cookie_for(node, one), SyncCookie{});
}

}  // namespace
}  // namespace starling::test
