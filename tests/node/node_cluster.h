// Shipped nodes in virtual time, with the seed n000 and with data directories.
#pragma once

#include <gtest/gtest.h>

#include "sim/world/node_cluster.h"

namespace starling::node {

using namespace std::chrono_literals;
using sim::NodeHost;
using sim::NodeSetup;

inline std::size_t keys_of(const NodeHost& host) {
  return host.store->replica().map().keys();
}

struct NodeCluster : sim::NodeCluster {
  explicit NodeCluster(std::uint64_t seed = 1, std::uint32_t shards = 1)
      : sim::NodeCluster({.seed = seed, .shards = shards, .log_store_bytes = 256u << 10}) {}

  NodeHost& start(std::size_t machine, NodeSetup setup = {.options = {.retry_join = {"n000"}}}) {
    setup.disk = &disks[machine];
    return sim::NodeCluster::start(machine, std::move(setup));
  }
  // Starts the first three machines, and waits until they are ready.
  bool start_all() {
    for (std::size_t machine = 0; machine < 3; ++machine) start(machine);
    return all_ready();
  }
  bool all_ready() {
    return within(1min, [this] { return sim::NodeCluster::all_ready(); });
  }
};

}  // namespace starling::node
