// `starling lab`: runs the configured experiments, shows progress and reports the results.
#pragma once

#include <expected>
#include <ostream>
#include <string>

#include "sim/lab/cli/lab_options.h"

namespace starling::agent::lab {

struct LabConsole {
  std::ostream& out;
  std::ostream& progress;
  bool json = false;            // write JSON to `out` instead of a table
  bool colored = false;         // use ANSI colors on `out`
  bool shows_progress = false;  // `progress` is a terminal, so a line can be redrawn
  std::size_t columns = 80;     // width of that terminal
};

// Returns false if -check finds a significant difference, true otherwise, or an error message.
std::expected<bool, std::string> run_lab(const LabOptions& options, const LabConsole& console);

}  // namespace starling::agent::lab
