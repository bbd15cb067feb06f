// Formats the statistics of `top` as a terminal frame or as a single line. Pure functions.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "agent/status/cell_report.h"
#include "agent/status/top_stats.h"

namespace starling::agent::cli {

// The maximum size of a frame.
struct TopSize {
  std::size_t columns = 80, rows = 24;
};
std::vector<std::string> top_frame(const TopStats& top, const TopSize& size, bool colored);
// Returns a one-line summary.
std::string top_line(const TopStats& top);
// Returns text such as "3 cells (1 unreachable): 20 alive, 0 failed, 9 unreachable".
std::string cell_totals_text(const CellTotals& totals, bool colored);

}  // namespace starling::agent::cli
