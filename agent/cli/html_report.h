// Renders results as one HTML page with inline SVG, without scripts or external resources.
//
// All text is escaped. A pure function.
#pragma once

#include "agent/cli/columns.h"

namespace starling::agent::cli {

// Horizontal bars on a linear scale from zero.
struct BarChart {
  struct Bar {
    std::string label, text;  // before and after the bar
    double value = 0;
    double outer = 0;       // a second value, drawn as a pale bar behind the first
    std::size_t color = 0;  // bars with equal numbers have the same color
  };
  std::string title;
  std::vector<Bar> bars;
};

// Lines over a logarithmic y axis. Points that an axis cannot show are omitted.
struct LineChart {
  struct Point {
    double x = 0, y = 0;
  };
  struct Line {
    std::string label;
    std::vector<Point> points;
  };
  std::string title, x_label;
  bool linear_x = false;  // otherwise logarithmic
  std::vector<Line> lines;
};

struct HtmlReport {
  struct Section {
    std::string title;
    std::vector<BarChart> charts;
    std::vector<LineChart> plots;
  };
  std::string title;
  std::vector<Section> sections;
  std::vector<Row> table;  // the first row is the header
  std::string notes;
};
std::string to_html(const HtmlReport& report);

}  // namespace starling::agent::cli
