// The operator campaign: clients write to a small cluster of shipped nodes while an operator
// restarts, reinstalls, adds and removes them. It judges only what clients see; sim/README.md lists
// the rules. Used by tests and by starling_sim; single-threaded.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace starling::sim {

struct OperatorResult {
  std::string violation;             // the first one, which ends the run; empty if there is none
  std::vector<std::string> history;  // the configuration and the operator's steps
  std::uint64_t writes = 0, events = 0;  // that had to reach all members
};

OperatorResult run_operators(std::uint64_t seed);

}  // namespace starling::sim
