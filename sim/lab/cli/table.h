// Formats the lab's results as a human-readable table, or as a page with plots.
//
// Pure functions. The text is UTF-8, and each character takes one column.
#pragma once

#include <span>
#include <string>

#include "agent/cli/columns.h"
#include "sim/lab/cli/lab_options.h"
#include "sim/lab/cli/runs.h"

namespace starling::agent::lab {

// Returns one block per cluster and one line per rule. With LabOptions::within, the rules that meet
// the deadline come first, ordered by cost, and a recommendation follows.
std::string table(std::span<const Series> all, const LabOptions& options, bool colored);

// Returns the same results as a self-contained HTML page. The runs must have curves.
std::string page(std::span<const Series> all, const LabOptions& options);

// Returns the rows in aligned columns, each with its newline.
std::string aligned(std::span<const cli::Row> rows, bool colored);
inline std::string bold(std::string_view text, bool colored) {
  return cli::paint(text, colored ? cli::Color::bold : cli::Color::none);
}

// Describes the run count, network and seed for the title of the -check table.
std::string runs_text(const LabOptions& options);

// Returns a progress line that is exactly `columns` wide, so it overwrites the previous one.
std::string progress_line(const Progress& progress, std::optional<Duration> left,
                          std::size_t columns);

}  // namespace starling::agent::lab
