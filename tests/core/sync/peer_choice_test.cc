// Tests the choice of a peer for anti-entropy.
#include "core/sync/peer_choice.h"

#include <gtest/gtest.h>

#include "tests/support/bare_shard.h"
#include "tests/support/lone_node.h"
#include "tests/support/peer_messages.h"

namespace starling::test {
namespace {

TEST(PeerChoice, SkipsHostedAndFailedMembers) {
  const EngineOptions options = LoneNode::options_named("me");
  BareShard shard(options);
  const Instant now{};
  ASSERT_EQ(host(shard.membership(), now, {"me", options.advertise, {}}), HostError::none);
  apply_alive(shard.membership(), now, Peer{.name = "a"}.alive(1), {});
  const std::optional<Slot> peer = pick_sync_peer(shard.state(), now, PeerUse::push_pull);
  ASSERT_TRUE(peer);
  EXPECT_EQ(shard.state().members.name(*peer), "a");
  apply_dead(shard.membership(), now, dead("a", 1, "b"), 0);
  EXPECT_FALSE(pick_sync_peer(shard.state(), now, PeerUse::push_pull));
}

}  // namespace
}  // namespace starling::test
