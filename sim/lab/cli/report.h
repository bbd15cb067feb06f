// The lab's results as JSON (docs/reference/lab-json.md) and as CSV.
//
// Pure functions. report_json() requires runs made with Keep::curves.
#pragma once

#include <span>
#include <string>

#include <nlohmann/json_fwd.hpp>

#include "sim/lab/cli/lab_options.h"
#include "sim/lab/cli/runs.h"

namespace starling::agent::lab {

// Incremented when a field is removed, renamed or changes its meaning, but not when one is added.
inline constexpr int lab_schema = 2;

nlohmann::ordered_json report_json(std::span<const Series> all, const LabOptions& options);
// Returns a header line followed by one line per run.
std::string report_csv(std::span<const Series> all, const LabOptions& options);

}  // namespace starling::agent::lab
