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

// Formats the time between two cluster times, or zero if they are out of order.
std::string elapsed_text(std::uint64_t from_us, std::uint64_t to_us);
// Returns printable text such as "warning   Host a is down (host-down, 12.3 s)".
std::string incident_line(const incidents::Incident& incident, std::uint64_t now_us, bool colored);

}  // namespace starling::agent::cli
