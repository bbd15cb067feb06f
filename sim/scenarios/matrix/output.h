// Formats the results of the matrix as text, JSON and Markdown.
#pragma once

#include "sim/scenarios/matrix/options.h"

namespace starling::sim::matrix {

// "scenario=silent mode=detect size=9 shards=1 seed=2"
std::string to_text(std::string_view scenario, const Setup& setup);
// Returns one line with aligned columns and without a line break.
std::string to_line(const Result& result);
// Returns {"within_s": ..., "serf_share": ..., "runs": [...]}. A run has the fields of Result,
// Setup and Measures. `known_s` is null if there was no victim, and -1 for never.
std::string to_json(const Options& options, std::span<const Result> results);
// Returns a table with one row per scenario, size range and mode, over all shard counts and seeds.
std::string to_markdown(std::span<const Result> results);

}  // namespace starling::sim::matrix
