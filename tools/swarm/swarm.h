// The body of `starling swarm`: plans the run, creates the engines, bootstraps them, runs the
// scenario and writes the report. Flags are parsed in swarm_options.h.
//
// Runs on the caller's thread, which starts the engines' threads.
#pragma once

#include <expected>
#include <functional>
#include <ostream>
#include <string>

#include "tools/swarm/run_result.h"

namespace starling::agent::swarm {

// Derives the plan from the options. `cores` is this machine's core count. `measured_cost` is the
// result of measure_probe_cost(), or zero.
SwarmPlan make_plan(const SwarmOptions& options, unsigned cores, Duration measured_cost = {});

// Measures the CPU time per probe on this machine in a small swarm with similar options. Takes
// about two seconds. Returns zero if that swarm does not converge.
Duration measure_probe_cost(const SwarmOptions& options, unsigned cores);

struct SwarmConsole {
  std::ostream& out;
  bool json = false;  // write only the JSON report to `out`
  bool colored = false;
  std::function<bool()> interrupted = nullptr;  // called on every tick; optional
};

// Returns whether the swarm converged and every step met its bound, or an error message.
std::expected<bool, std::string> run_swarm(const SwarmOptions& options, SwarmConsole& console);

}  // namespace starling::agent::swarm
