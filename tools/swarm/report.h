// The report of a swarm run, as a text summary or as JSON (docs/reference/swarm-json.md).
//
// Pure functions of the plan and the result.
#pragma once

#include <string>

#include <nlohmann/json_fwd.hpp>

#include "tools/swarm/run_result.h"

namespace starling::agent::swarm {

// Incremented when a field is removed, renamed or changes its meaning, but not when one is added.
inline constexpr int report_schema = 3;

std::string summary(const SwarmPlan& plan, const RunResult& result, bool colored);
nlohmann::ordered_json report_json(const SwarmPlan& plan, const RunResult& result);

}  // namespace starling::agent::swarm
