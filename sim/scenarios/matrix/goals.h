// Compares the results of the matrix with the goals of the failure detector. sim/README.md lists
// the goals.
#pragma once

#include <span>
#include <vector>

#include "core/base/time.h"
#include "sim/scenarios/matrix/result.h"

namespace starling::sim::matrix {

struct GoalReport {
  std::vector<std::string> missed;  // one line each, with the measured value and the limit
  std::size_t checked = 0;
  std::size_t skipped = 0;  // goals that are relative to Mode::swim, for which there was no run
};

// Checks each combination of scenario, mode, size and shard count over all of its seeds. `within`
// is the detection time of the runs in Mode::detect. A pure function.
GoalReport check_goals(std::span<const Result> results, Duration within);

}  // namespace starling::sim::matrix
