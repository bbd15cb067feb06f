// The cost and latency of membership updates in clusters of production engines.
#include <gtest/gtest.h>

#include <algorithm>

#include "sim/world/probe.h"

namespace starling::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

struct Cost {
  double bytes = 0;   // per change and member, excluding background traffic
  Duration median{};  // median time to reach all nodes; as in Serf, gossip occasionally misses one
};

// Changes the tags of one node after another, and waits until each change has reached all nodes.
Cost cost_of_changes(WorldOptions options, std::size_t changes) {
  World world(options);
  Random random = Random(options.seed).fork("test");
  settle(world, random);
  double bytes = 0;
  world.set_packet_hook(
      [&](NodeId, const Endpoint&, Bytes packet) { bytes += static_cast<double>(packet.size()); });
  constexpr Duration quiet = seconds(10);
  world.run_until(world.now() + quiet);
  const double idle_per_second = bytes / 10;

  std::size_t received = 0;
  world.set_event_hook([&](Instant, NodeId node, const Event& event) {
    const auto* member = event.as<events::Member>();
    received += member != nullptr && member->change == MemberEventKind::update &&
                        member->name != name_of(node)
                    ? 1u
                    : 0u;
  });
  bytes = 0;
  const Instant begin = world.now();
  std::vector<Duration> times;
  for (std::size_t i = 0; i < changes; ++i) {
    const Instant changed = world.now();
    received = 0;
    EXPECT_TRUE(world.set_meta(NodeId{static_cast<std::uint16_t>(i)}));
    // Serf's gossip occasionally misses a member, which then waits for a push/pull (60 s here).
    const Duration limit = seconds(options.serf_share == 1 ? 90 : 30);
    EXPECT_TRUE(world.run_until(changed + limit, [&] { return received + 1 >= options.nodes; }));
    times.push_back(world.now() - changed);
    world.run_until(changed + seconds(5));
  }
  const double idle = idle_per_second * std::chrono::duration<double>(world.now() - begin).count();
  EXPECT_EQ(world.checkers().violations().count(), 0u);
  std::ranges::sort(times);
  return {.bytes = (bytes - idle) / static_cast<double>(changes * options.nodes),
          .median = times[times.size() / 2]};
}

// Starts eight nodes in quick succession. Returns the time from the last join until each node has
// reported all members.
Duration convergence_after_quick_joins(std::uint64_t seed, std::uint32_t shards) {
  WorldOptions options = probed_world({.nodes = 8, .shards = shards}, seed);
  options.contacts = 1;
  World world(options);
  std::size_t joins = 0;
  world.set_event_hook([&](Instant, NodeId, const Event& event) {
    const auto* member = event.as<events::Member>();
    joins += member != nullptr && member->change == MemberEventKind::join ? 1u : 0u;
  });
  for (const NodeId node : world.all_nodes()) {
    world.run_until(world.now() + milliseconds(5 + seed % 20 * 5));
    world.start(node);
  }
  const NodeId last = world.all_nodes().back();
  EXPECT_TRUE(world.run_until(world.now() + seconds(5), [&] { return world.joined(last); }));
  const Instant joined = world.now();
  world.run_until(joined + seconds(90), [&] { return joins == options.nodes * options.nodes; });
  EXPECT_EQ(world.checkers().violations().count(), 0u);
  return world.now() - joined;
}

TEST(MemberGossip, ViewsConvergeWithinTwoSecondsOfQuickJoins) {
  for (std::uint64_t seed = 1; seed <= 400; ++seed) {
    EXPECT_LE(convergence_after_quick_joins(seed, seed % 4 == 0 ? 2 : 1), seconds(2)) << seed;
  }
}

TEST(MemberGossip, CostsHalfOfSerfAndSpreadsFaster) {
  WorldOptions options = probed_world({.nodes = 64}, 1);
  options.compress = false;
  const Cost ours = cost_of_changes(options, 20);
  options.serf_share = 1;
  options.swim.udp_buffer_bytes = 1400;  // as in Serf
  options.swim.udp_excess_bytes = 0;
  const Cost serfs = cost_of_changes(options, 20);
  EXPECT_LT(ours.bytes, serfs.bytes * 0.5);
  EXPECT_LT(ours.median, serfs.median * 0.7);
}

TEST(MemberGossip, ReachesAllNodesDespiteLoss) {
  WorldOptions options = probed_world({.nodes = 48}, 2);
  options.serf_share = 0.3;
  options.adjust_engine = [](NodeId, EngineOptions& engine) { engine.environment = {}; };
  World world(options);
  Random random = Random(options.seed).fork("test");
  settle(world, random);
  world.network().conditions().loss = 0.2;
  std::size_t received = 0;
  world.set_event_hook([&](Instant, NodeId node, const Event& event) {
    const auto* member = event.as<events::Member>();
    const bool update = member != nullptr && member->change == MemberEventKind::update;
    received += update && member->name != name_of(node) ? 1u : 0u;
  });
  for (std::uint16_t i = 0; i < 10; ++i) {
    received = 0;
    ASSERT_TRUE(world.set_meta(NodeId{i}));
    EXPECT_TRUE(world.run_until(world.now() + seconds(30), [&] { return received >= 47; })) << i;
  }
}

}  // namespace
}  // namespace starling::sim
