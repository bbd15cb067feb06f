#include "sim/world/probe.h"

#include "sim/world/bounds.h"
#include "sim/world/convergence.h"

namespace starling::sim {

WorldOptions probed_world(const ProbeOptions& options, std::uint64_t seed) {
  WorldOptions world;
  world.seed = seed;
  world.nodes = options.nodes;
  world.shards = options.shards;
  world.swim = SwimOptions::of(options.profile);
  world.swim.detect_others = options.within;
  world.latency = {.floor_min = std::chrono::microseconds(30),
                   .floor_max = std::chrono::microseconds(60),
                   .jitter_max = std::chrono::microseconds(200)};
  world.contacts = 1;
  world.stats_interval = Duration::zero();
  return world;
}

void settle(World& world, Random& random) {
  using std::chrono::seconds;
  for (const NodeId node : world.all_nodes()) {
    const Duration later = random.between(Duration::zero(), Duration(seconds(1)));
    world.at_instant(world.now() + later, [&world, node] { world.start(node); });
  }
  world.run_until(world.now() + seconds(1));
  const Duration bound = delivery(world.options().swim, world.options().nodes);
  const bool settled =
      world.run_until(world.now() + bound, [&, seen = ~std::uint64_t{0}]() mutable {
        if (world.views_changed() == seen) return false;
        seen = world.views_changed();
        return !disagreement(world).has_value();
      });
  CHECK(settled);
  world.run_until(world.now() + random.between(Duration(seconds(5)), Duration(seconds(15))));
}

}  // namespace starling::sim
