// Runs the scenarios of `starling_sim --fleet` for one seed, and compares the results with the
// goals.
//
// sim/README.md lists the scenarios and goals. Single-threaded.
#pragma once

#include "sim/scenarios/fleet/options.h"
#include "sim/world/trace.h"

namespace starling::sim {

struct FleetVerdict {
  std::size_t goals = 0;
  std::vector<std::string> missed;  // the report's line for each missed goal
};

// `print` receives each line of the report as soon as it is known. The seed determines all figures
// except those for memory.
FleetVerdict run_fleet(const FleetRunOptions& options, std::uint64_t seed, const TraceSink& print);

}  // namespace starling::sim
