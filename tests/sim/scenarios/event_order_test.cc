// Gossip occasionally reorders the events of a busy sender. The application must still receive them
// in order.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>

#include "sim/world/world.h"

namespace starling::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

class EventOrder : public testing::TestWithParam<std::uint64_t> {};

TEST_P(EventOrder, BusySendersEventsAreDeliveredInOrder) {
  constexpr std::uint64_t events = 200;
  WorldOptions options;
  options.seed = GetParam();
  options.nodes = 16;
  options.swim = SwimOptions::of(Profile::lan);
  options.stats_interval = Duration::zero();
  World world(options);
  for (const NodeId node : world.all_nodes()) world.start(node);
  world.run_until(world.now() + seconds(20));

  std::map<NodeId, std::vector<std::uint64_t>> delivered;
  world.set_event_hook([&](Instant, NodeId node, const Event& event) {
    if (const auto* user = event.as<events::User>())
      delivered[node].push_back(to_number(user->time));
  });
  for (std::uint64_t i = 0; i < events; ++i) {
    ASSERT_TRUE(world.send_user_event(NodeId{1}, "e" + std::to_string(i), "x"));
    world.run_until(world.now() + milliseconds(50));
  }
  world.run_until(world.now() + seconds(40));
  EXPECT_EQ(delivered.size(), options.nodes);
  for (const auto& [node, times] : delivered) {
    EXPECT_EQ(times.size(), events) << name_of(node);
    EXPECT_TRUE(std::ranges::is_sorted(times)) << name_of(node);
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, EventOrder, testing::Range(std::uint64_t{1}, std::uint64_t{11}));

}  // namespace
}  // namespace starling::sim
