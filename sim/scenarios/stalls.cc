#include "sim/scenarios/stalls.h"

#include <algorithm>

#include "sim/world/convergence.h"
#include "sim/world/probe.h"

namespace starling::sim {

namespace {

using std::chrono::milliseconds;

// Time allowed for convergence after the last stall.
constexpr Duration stall_recovery_max = std::chrono::minutes(2);

void stall_repeatedly(World& world, const std::vector<NodeId>& nodes, const StallOptions& options,
                      Instant end) {
  if (world.now() >= end) return;
  for (const NodeId node : nodes) world.stall(node);
  world.at_instant(std::min(world.now() + options.stall, end), [&world, nodes, options, end] {
    for (const NodeId node : nodes) world.unstall(node);
    world.at_instant(world.now() + options.run_time, [&world, nodes, options, end] {
      stall_repeatedly(world, nodes, options, end);
    });
  });
}

}  // namespace

StallReports run_stalls(const StallOptions& options) {
  Random random = Random(options.seed).fork("stalls");
  World world(probed_world(
      {.nodes = options.nodes, .shards = options.shards, .within = options.within}, options.seed));
  settle(world, random);
  std::vector<NodeId> nodes = world.all_nodes();
  random.shuffle(std::span(nodes));
  nodes.resize(std::min(options.stalled, nodes.size()));

  const auto stalls = [&](std::string_view name) {
    return std::ranges::any_of(nodes, [&](NodeId node) { return name_of(node) == name; });
  };
  StallReports reports;
  world.set_event_hook([&](Instant, NodeId observer, const Event& event) {
    const auto* const member = event.as<events::Member>();
    if (member == nullptr || member->change != MemberEventKind::failed) return;
    if (stalls(member->name)) return;
    ++reports.at_all;
    reports.at_healthy += !stalls(name_of(observer));
  });
  const Instant end = world.now() + options.length;
  stall_repeatedly(world, nodes, options, end);
  world.run_until(end + milliseconds(1));
  reports.settled =
      world.run_until(end + stall_recovery_max, [&, seen = ~std::uint64_t{0}]() mutable {
        if (world.views_changed() == seen) return false;
        seen = world.views_changed();
        return !disagreement(world).has_value();
      });
  world.set_event_hook({});
  return reports;
}

std::vector<StallOptions> stall_grid(const StallOptions& common) {
  std::vector<StallOptions> grid;
  for (const std::size_t stalled : {1, 4, 8, 16, 32}) {
    for (const int stall : {500, 2'000, 8'000, 33'000}) {
      for (const int run_time : {1, 16, 256, 4'096}) {
        StallOptions options = common;
        options.stalled = stalled;
        options.stall = milliseconds(stall);
        options.run_time = milliseconds(run_time);
        grid.push_back(options);
      }
    }
  }
  return grid;
}

}  // namespace starling::sim
