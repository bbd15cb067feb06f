// Shipped nodes in virtual time, with the seed n000 and with data directories.
#pragma once

#include <gtest/gtest.h>

#include "sim/world/node_host.h"

namespace starling::node {

using namespace std::chrono_literals;
using sim::Exit;
using sim::NodeHost;
using sim::NodeSetup;

inline std::size_t keys_of(const NodeHost& host) {
  return host.store->replica().map().keys();
}

struct NodeCluster {
  static constexpr std::size_t size = 8;
  // The machines from `starling_nodes` on act as Serf members.
  explicit NodeCluster(std::uint64_t seed = 1, std::uint32_t shards = 1,
                       std::size_t starling_nodes = 2 * size)
      : world({.seed = seed,
               .nodes = size,
               .backbones = true,
               .shards = shards,
               .log_store_bytes = 256u << 10,
               .serf_share = 1,
               .starling_nodes = starling_nodes,
               .stats_interval = {},
               .checked = false}) {}

  explicit NodeCluster(const sim::WorldOptions& options) : world(options) {}

  NodeHost* host(std::size_t machine) { return world.host(sim::node_id(machine)); }
  sim::Disk& disk(std::size_t machine) { return world.disk(sim::node_id(machine)); }
  // Crashes a running process first.
  NodeHost& start(std::size_t machine, NodeSetup setup = {.options = {.retry_join = {"n000"}}}) {
    crash(machine);
    setup.disk = &disk(machine);
    return world.start(sim::node_id(machine), std::move(setup));
  }
  // Starts the first three machines, and waits until they are ready.
  bool start_all() {
    for (std::size_t machine = 0; machine < 3; ++machine) start(machine);
    return all_ready();
  }
  void crash(std::size_t machine) { world.stop(sim::node_id(machine), false); }
  void cut_power(std::size_t machine) { world.stop(sim::node_id(machine), true); }
  void begin_exit(std::size_t machine, Exit how, Done done) {
    world.begin_exit(sim::node_id(machine), how, std::move(done));
  }
  Error exit(std::size_t machine, Exit how = Exit::leave) {
    const auto result = std::make_shared<std::optional<Error>>();
    begin_exit(machine, how, [result](const Error& error) { *result = error; });
    within(1min, [&] { return result->has_value(); });
    return result->value_or("the process has not exited within a minute");
  }
  // Drops the traffic of the machine with all others, until Links::heal_all().
  void isolate(std::size_t machine) {
    std::vector<std::uint8_t> sides(2 * size);
    sides[machine] = sides[size + machine] = 1;
    world.links().split(0, std::move(sides));
  }

  // Runs the world until `done` is true, and returns false if `time` passes first.
  bool within(Duration time, const std::function<bool()>& done) {
    return world.run_until(world.now() + time, done);
  }
  void run_for(Duration time) { world.run_until(world.now() + time); }
  bool all_ready() {
    return within(1min, [this, nodes = world.running_nodes()] {
      return std::ranges::all_of(nodes, [this](auto node) { return world.host(node)->ready(); });
    });
  }

  sim::World world;
};

}  // namespace starling::node
