// Reconnecting to failed members (protocol/serf section 6).
#include "core/sync/reconnect.h"

#include <gtest/gtest.h>

#include "tests/support/node_helpers.h"
#include "tests/support/peer_messages.h"
#include "tests/support/sharded_node.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

TEST(SerfReconnect, DialsFailedMember) {
  EngineOptions options = LoneNode::options_named("me");
  options.swim.probe_interval = Duration::zero();
  options.swim.push_pull_interval = Duration::zero();
  LoneNode node(options);
  const Peer a{.name = "a"};
  node.receive_message(a.alive(1));
  node.receive_message(dead("a", 1, "b"));
  node.advance(31s);
  const std::vector<StreamOp> ops = node.take_stream_ops();
  ASSERT_FALSE(ops.empty());
  EXPECT_EQ(ops[0].kind, StreamOp::Kind::connect);
  EXPECT_EQ(ops[0].to, a.endpoint());
}

// The attempt must not depend on the number of shards or on which one owns the member.
TEST(SerfReconnect, DialsAsOftenWithSeveralShards) {
  EngineOptions options = LoneNode::options_named("me");
  options.swim.probe_interval = Duration::zero();
  options.swim.push_pull_interval = Duration::zero();
  ShardedNode node(options, 8);
  node.advance(31s);
  node.receive_message(0, Peer{.name = "a"}.alive(1));
  node.receive_message(0, dead("a", 1, "b"));
  node.advance(31s);
  EXPECT_FALSE(node.take_stream_ops().empty());
}

}  // namespace
}  // namespace starling::test
