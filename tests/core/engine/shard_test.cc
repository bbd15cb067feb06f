// Tests the inputs and outputs of Shard.
#include "core/engine/shard.h"

#include <gtest/gtest.h>

#include "tests/support/lone_node.h"
#include "tests/support/node_helpers.h"
#include "tests/support/peer_messages.h"

namespace starling::test {
namespace {

using namespace std::chrono_literals;

TEST(Shard, PollReturnsNextDeadline) {
  EngineOptions options = LoneNode::options_named("me");
  ArenaBlock memory(Engine::footprint(options) + 4096);
  const Instant start{1s};
  auto engine = Engine::create(options, memory.arena().bytes(Engine::footprint(options)), start);
  ASSERT_TRUE(engine);
  const PollResult result = engine->shard().poll(start, {}, {});
  EXPECT_GT(result.next_due, start);
  EXPECT_LE(result.next_due, start + options.swim.gossip_interval);
}

TEST(Shard, EventsReadyIsSetOnlyWhenThereAreEvents) {
  EngineOptions options = LoneNode::options_named("me");
  options.traces = {};
  ArenaBlock memory(Engine::footprint(options) + 4096);
  const Instant start{1s};
  auto engine = Engine::create(options, memory.arena().bytes(Engine::footprint(options)), start);
  ASSERT_TRUE(engine);
  EXPECT_TRUE(engine->shard().poll(start, {}, {}).events_ready) << "the local member's join event";
  EXPECT_FALSE(engine->shard().poll(start + 1s, {}, {}).events_ready);
  ASSERT_TRUE(engine->commands().send({.request_id = 1, .what = commands::Stats{}}));
  EXPECT_TRUE(engine->shard().poll(start + 2s, {}, {}).events_ready);
}

TEST(Shard, IdleShardSchedulesNoGossipTick) {
  EngineOptions options = LoneNode::options_named("me");
  options.swim.probe_interval = Duration::zero();
  options.swim.push_pull_interval = Duration::zero();
  options.traces = {};
  ArenaBlock memory(Engine::footprint(options) + 4096);
  const Instant start{1s};
  auto engine = Engine::create(options, memory.arena().bytes(Engine::footprint(options)), start);
  ASSERT_TRUE(engine);
  std::vector<std::byte> buffers(Shard::tx_buffers_preferred * options.tx_buffer_bytes());
  std::array<TxPacket, Shard::tx_buffers_preferred> tx_buffers;
  for (std::size_t i = 0; i < tx_buffers.size(); ++i) {
    tx_buffers[i].buffer =
        MutableBytes(buffers).subspan(i * options.tx_buffer_bytes(), options.tx_buffer_bytes());
  }
  const auto next_after = [&](Instant now, std::span<const RxPacket> rx) {
    const PollResult result = engine->shard().poll(now, rx, tx_buffers);
    return result.next_due - now;
  };
  // The local alive message stays queued until there is a peer.
  EXPECT_LE(next_after(start, {}), options.swim.gossip_interval);
  const auto encoded = [](const Alive& alive) {
    std::vector<std::byte> buffer(512);
    Writer out(buffer);
    encode(alive, out);
    buffer.resize(out.size());
    return buffer;
  };
  const std::vector<std::byte> update = encoded(Peer{.name = "a", .host = 2}.alive(1));
  const RxPacket packet{.from = {}, .bytes = update, .user_data = 0};
  (void)engine->shard().poll(start + 1s, std::span(&packet, 1), tx_buffers);
  Instant now = start + 1s;
  for (int tick = 0; tick < 20; ++tick) {
    now += options.swim.gossip_interval;
    (void)engine->shard().poll(now, {}, tx_buffers);
  }
  EXPECT_GT(next_after(now, {}), options.swim.gossip_interval)
      << "the broadcast queue must be empty";
  // A new update is sent at the next regular tick.
  const std::vector<std::byte> more = encoded(Peer{.name = "b", .host = 3}.alive(1));
  const RxPacket second{.from = {}, .bytes = more, .user_data = 0};
  EXPECT_LE(next_after(now + 30ms, std::span(&second, 1)), options.swim.gossip_interval - 30ms);
}

// Every excess stream gets an operation, even if the application takes operations only when
// on_stream() returns false.
TEST(Shard, AcceptsAnyNumberOfStreamEventsBeforePoll) {
  const EngineOptions options = LoneNode::options_named("me");
  ArenaBlock memory(Engine::footprint(options) + 4096);
  const Instant start{1s};
  auto engine = Engine::create(options, memory.arena().bytes(Engine::footprint(options)), start);
  ASSERT_TRUE(engine);
  Shard& shard = engine->shard();
  constexpr std::uint32_t streams = 5000;
  std::size_t refused = 0, ended = 0;
  for (std::uint32_t i = 0; i < streams; ++i) {
    const StreamEvent event{.kind = StreamEvent::Kind::accepted,
                            .stream = StreamId{stream_accepted_bit | i},
                            .peer = {IpAddress::v4(10, 0, 0, 1), 1000},
                            .bytes = {}};
    while (!shard.on_stream(start, event)) {
      ++refused;
      const std::size_t taken = shard.take_stream_ops().size();
      ASSERT_GT(taken, 2 * options.capacity.streams_max);
      ended += taken;
    }
  }
  ended += shard.take_stream_ops().size();
  EXPECT_GT(refused, 0u);
  EXPECT_GE(ended, streams - options.capacity.streams_max);
  EXPECT_LT(ended, streams);
}

TEST(Shard, ReturnsEachStreamOperationOnce) {
  LoneNode node = quiet_node();
  node.command(
      {.request_id = 1, .what = commands::Join{.at = {IpAddress::v4(127, 0, 0, 2), 7946}}});
  EXPECT_EQ(node.take_stream_ops().size(), 1u);
  node.poll();
  EXPECT_TRUE(node.take_stream_ops().empty());
}

}  // namespace
}  // namespace starling::test
