// How `top` shows its figures on a terminal and on a line. Pure functions.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "agent/metrics/top_stats.h"

namespace starling::agent::cli {

// At most `rows` lines of at most `columns` columns.
struct TopSize {
  std::size_t columns = 80, rows = 24;
};
std::vector<std::string> top_frame(const TopStats& figures, const TopSize& size, bool coloured);
// The most important on one line.
std::string top_line(const TopStats& figures);

}  // namespace starling::agent::cli
