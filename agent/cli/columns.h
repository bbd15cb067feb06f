// Prints text in columns, as Serf does. protocol/serf section 18.
//
// Every column but the last is padded to its widest cell, counted in characters. Two spaces
// separate columns. Whitespace is trimmed from both ends of the whole output. Cells are escaped,
// because names and tags come from untrusted senders and could otherwise forge rows. Color codes do
// not count toward a cell's width. All rows are stored in one string, because there may be a
// million.
#pragma once

#include <cstdint>
#include <ostream>
#include <string>
#include <string_view>
#include <vector>

#include "agent/cli/color.h"

namespace starling::agent::cli {

struct Cell {
  std::string text;
  Color color = Color::none;
};
using Row = std::vector<Cell>;

class Columns {
 public:
  void add(const Row& row);
  void print(std::ostream& out, bool colored) const;

 private:
  struct Header {
    std::uint32_t bytes = 0;
    Color color = Color::none;
    bool last = false;  // last cell of its row
  };
  std::string cells_;  // for each cell, a Header followed by the text
  std::vector<std::size_t> widths_;
};

// Counts UTF-8 characters. An invalid byte counts as one character.
std::size_t width_of(std::string_view text);

}  // namespace starling::agent::cli
