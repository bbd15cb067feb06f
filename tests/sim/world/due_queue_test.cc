#include "sim/world/due_queue.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "sim/world/random.h"

namespace starling::sim {
namespace {

TEST(DueQueue, AgreesWithLinearScanAfterRandomUpdates) {
  for (const std::size_t nodes : {1, 2, 13}) {
    DueQueue queue(nodes);
    std::vector<Instant> due(nodes, Instant::max());
    Random random(nodes);
    std::vector<NodeId> collected;
    for (int step = 0; step < 1000; ++step) {
      const std::size_t node = random.below(nodes);
      due[node] = Instant{std::chrono::seconds(random.below(20))};
      queue.set(static_cast<NodeId>(node), due[node]);
      ASSERT_EQ(queue.earliest(), std::ranges::min(due));
      const Instant now{std::chrono::seconds(random.below(20))};
      std::vector<NodeId> expected;
      for (std::size_t i = 0; i < nodes; ++i) {
        if (due[i] <= now) expected.push_back(static_cast<NodeId>(i));
      }
      queue.collect(now, collected);
      ASSERT_EQ(collected, expected);
    }
  }
}

}  // namespace
}  // namespace starling::sim
