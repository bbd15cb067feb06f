// Tests that requests from shard 0 complete even if shard messages are dropped.
#include "core/state/shard_requests.h"

#include <gtest/gtest.h>

#include "core/state/route.h"
#include "tests/support/hand_node.h"
#include "tests/support/peer_messages.h"
#include "wire/push_pull.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

TEST(ShardRequests, ForEachShardVisitsEachOnceInOrder) {
  std::vector<ShardId> visited;
  for_each_shard(bit_of(ShardId{0}) | bit_of(ShardId{5}) | bit_of(ShardId{31}),
                 [&](ShardId shard) { visited.push_back(shard); });
  EXPECT_EQ(visited, (std::vector{ShardId{0}, ShardId{5}, ShardId{31}}));
  for_each_shard(0, [](ShardId) { ADD_FAILURE() << "the mask is empty"; });
}

// Simulates an inbound push/pull request.
void request_state(HandNode& node, std::uint32_t number) {
  const StreamId id{stream_accepted_bit | number};
  std::array<std::byte, 64> buffer;
  Writer request(buffer);
  encode(PushPullHeader{.nodes = 0, .user_state_bytes = 0, .join = true}, request,
         SignedStyle::unsigned_form);
  node.shard().on_stream(node.now(),
                         {.kind = StreamEvent::Kind::accepted, .stream = id, .peer = {}});
  node.shard().on_stream(
      node.now(),
      {.kind = StreamEvent::Kind::readable, .stream = id, .peer = {}, .bytes = request.written()});
}

// Returns true if the node responds to a push/pull request.
bool responds_to_push_pull(HandNode& node, std::uint32_t number) {
  const std::size_t before = node.stream_ops(StreamOp::Kind::write);
  request_state(node, number);
  node.poll_all(500);
  node.drain();
  return node.stream_ops(StreamOp::Kind::write) > before;
}

// While shard 0 is stalled, shard 1 fills its ring with high-priority messages.
TEST(ShardRequests, LocalStateIsGatheredAfterLostResponse) {
  EngineOptions options = LoneNode::options_named("me");
  options.shards = 2;
  options.capacity.members_max = 4'096;
  options.capacity.shard_queue_bytes = 64u << 10;
  options.swim.probe_interval = 100ms;
  options.swim.probe_timeout = 50ms;
  options.swim.suspicion_mult = 10;
  options.swim.suspicion_max_timeout_mult = 100'000;  // suspicions never expire
  options.swim.push_pull_interval = Duration::zero();
  options.swim.gossip_interval = Duration::zero();
  HandNode node(options);
  for (std::uint32_t i = 0; i < 100; ++i) {
    const std::string name = "peer" + std::to_string(i);
    node.receive(1, datagram_of(Peer{.name = name}.alive(1)));
  }
  node.poll_all(10);
  node.drain();
  ASSERT_TRUE(responds_to_push_pull(node, 1)) << "before the ring is full";
  ASSERT_EQ(node.stats().counters.shard_messages_dropped, 0u);
  // All probes fail, and each one requests a TCP fallback ping from shard 0.
  for (int i = 0; i < 40'000; ++i) {
    node.pass(20ms);
    node.poll(1);
    node.drain();
  }
  request_state(node, 2);
  node.poll(1);
  node.poll_all(500);
  node.drain();
  EXPECT_GT(node.stats().counters.shard_messages_dropped, 0u) << "the test must cause drops";
  node.pass(60s);
  node.poll_all(500);
  node.drain();
  EXPECT_TRUE(responds_to_push_pull(node, 3));
  EXPECT_TRUE(responds_to_push_pull(node, 4));
}

}  // namespace
}  // namespace starling::test
