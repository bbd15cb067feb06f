// Formats the statistics of `top` as a terminal frame or as a single line. Pure functions.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "agent/metrics/top_stats.h"

namespace starling::agent::cli {

// The maximum size of a frame.
struct TopSize {
  std::size_t columns = 80, rows = 24;
};
std::vector<std::string> top_frame(const TopStats& top, const TopSize& size, bool colored);
// Returns a one-line summary.
std::string top_line(const TopStats& top);

}  // namespace starling::agent::cli
