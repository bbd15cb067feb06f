// Report: a laboratory's results for programs, as JSON (docs/reference/lab-json.md) and as CSV.
//
// Pure functions. The JSON has curves: Keep::curves.
#pragma once

#include <span>
#include <string>

#include <nlohmann/json_fwd.hpp>

#include "agent/lab/lab_options.h"
#include "agent/lab/runs.h"

namespace starling::agent::lab {

// Raised when a field changes its meaning or goes; new fields do not count.
inline constexpr int lab_schema = 1;

nlohmann::ordered_json report_json(std::span<const Series> all, const LabOptions& options);
// A line for each run, after one with the names.
std::string report_csv(std::span<const Series> all, const LabOptions& options);

}  // namespace starling::agent::lab
