// Agreement: checks whether all engines of a swarm have the same view of the membership.
//
// A view consists of the member table's digest, which covers the row of every live member, and the
// counts of alive, failed and left members. It excludes the length of the node list, because each
// engine drops dead members at the end of its own probe cycle. Pure functions.
#pragma once

#include <span>

#include "tools/swarm/swarm_engine.h"

namespace starling::agent::swarm {

struct Agreement {
  std::uint32_t engines = 0;  // running engines
  std::uint32_t views = 0;    // distinct views among the running engines
  bool agreed() const { return engines > 0 && views == 1; }
  // The most common view.
  std::uint32_t alive = 0, failed = 0, left = 0;
  std::uint32_t holders = 0;        // engines that hold the most common view
  Instant oldest = Instant::max();  // time of the oldest snapshot
};

// Ignores stopped engines.
Agreement agreement(std::span<const Snapshot> engines);

}  // namespace starling::agent::swarm
