// Runs the failure detector matrix.
//
// The scenarios of one Setup share a warm-up: each runs in a child process that is forked from the
// converged cluster. A result therefore does not depend on which other scenarios are selected. The
// calling process must have only one thread.
#pragma once

#include <functional>

#include "sim/scenarios/matrix/options.h"

namespace starling::sim::matrix {

// Returns the results of all runs, and passes each to `on_result`, if set, as soon as it is known.
// Returns a message if a prefix selects no scenario, a cluster does not converge or a run aborts.
std::expected<std::vector<Result>, std::string> run(
    const Options& options, const std::function<void(const Result&)>& on_result = {});

}  // namespace starling::sim::matrix
