#include "agent/cli/html_report.h"

#include <algorithm>
#include <array>
#include <cmath>

#include <fmt/format.h>

namespace starling::agent::cli {
namespace {

constexpr std::string_view report_head = R"(<!doctype html>
<html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width">
<style>
:root { color-scheme: light dark; font: 14px system-ui, sans-serif }
body { max-width: 1100px; margin: 2em auto; padding: 0 1em }
h2 { border-bottom: 1px solid #8884; margin-top: 1.5em }
svg { width: 530px; max-width: 100%; fill: currentColor; font-size: 12px }
table { border-collapse: collapse; display: block; overflow-x: auto }
td, th { padding: .25em .7em; text-align: right; white-space: nowrap }
tr:nth-child(even) { background: #8882 }
pre { white-space: pre-wrap }
</style>
)";
constexpr std::array bar_colors{"#2a9d8f", "#e08e2b", "#7b6fd0", "#4c8bd6", "#d1495b", "#b07d62",
                                "#8b949e", "#6aa84f", "#c965b5", "#c2ab2d", "#3ab5d1"};

std::string html_escaped(std::string_view text) {
  std::string out;
  for (const char c : text) out += c == '<' ? "&lt;" : c == '&' ? "&amp;" : std::string(1, c);
  return out;
}

std::string chart_svg(const BarChart& chart) {
  double largest = 1e-9;
  for (const BarChart::Bar& bar : chart.bars) largest = std::max({largest, bar.value, bar.outer});
  const double scale = 250 / largest;
  std::string svg = fmt::format(
      R"(<svg viewBox="0 0 530 {}"><text y="16" font-weight="bold" font-size="14">{}</text>)",
      44 + 19 * chart.bars.size(), html_escaped(chart.title));
  for (int y = 28; const BarChart::Bar& bar : chart.bars) {
    svg += fmt::format(R"svg(
<g transform="translate(130 {0})"><text x="-6" y="11" text-anchor="end">{1}</text>
<rect width="{2:.1f}" height="14" fill="{4}" opacity=".3"/>
<rect width="{3:.1f}" height="14" fill="{4}"/><text x="{2:.1f}" dx="6" y="11">{5}</text></g>)svg",
                       y, html_escaped(bar.label), scale * std::max(bar.value, bar.outer),
                       scale * bar.value, bar_colors[bar.color % bar_colors.size()],
                       html_escaped(bar.text));
    y += 19;
  }
  return svg + "</svg>\n";
}

// An axis whose ends are integers, or powers of ten.
struct ChartAxis {
  bool linear = false;
  double from = 0, to = 0;  // pixels
  double low = HUGE_VAL, high = -HUGE_VAL;

  double scaled(double value) const { return linear ? value : std::log10(value); }
  void cover(double value) {
    low = std::min(low, std::floor(scaled(value)));
    high = std::max({high, low + 1, std::ceil(scaled(value))});
  }
  double at(double value) const {
    return from + (to - from) * (scaled(value) - low) / (high - low);
  }
  std::vector<double> ticks() const {
    std::vector<double> values;
    const double step = std::ceil((high - low) / 10);
    for (int i = 0; low + i * step <= high; ++i)
      values.push_back(linear ? low + i * step : std::pow(10, low + i * step));
    return values;
  }
};

// The result is also valid as a file of its own.
std::string plot_svg(LineChart chart) {
  ChartAxis x{chart.linear_x, 50, 410}, y{false, 270, 34};
  for (LineChart::Line& line : chart.lines) {
    std::erase_if(line.points, [&](LineChart::Point point) {
      return !std::isfinite(x.scaled(point.x) + y.scaled(point.y));
    });
    for (const LineChart::Point point : line.points) {
      x.cover(point.x);
      y.cover(point.y);
    }
  }
  if (x.low > x.high) return "";
  std::string svg = fmt::format(R"(<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 530 {}"
width="700" fill="#768390" font-family="sans-serif" font-size="12">
<text y="16" font-weight="bold" font-size="14">{}</text>
<text x="230" y="304" text-anchor="middle">{}</text>)",
                                std::max<std::size_t>(320, 44 + 18 * chart.lines.size()),
                                html_escaped(chart.title), html_escaped(chart.x_label));
  for (const double tick : x.ticks())
    svg += fmt::format(R"(<text x="{:.0f}" y="286" text-anchor="middle">{:.8g}</text>)", x.at(tick),
                       tick);
  for (const double tick : y.ticks()) {
    svg += fmt::format(R"(
<path d="M50 {0:.0f}H410" stroke="#888" opacity=".3"/>
<text x="44" y="{0:.0f}" dy="4" text-anchor="end">{1:g}</text>)",
                       y.at(tick), tick);
  }
  for (std::size_t i = 0; i < chart.lines.size(); ++i) {
    const LineChart::Line& line = chart.lines[i];
    if (line.points.empty()) continue;
    std::string path;
    for (const LineChart::Point point : line.points)
      path += fmt::format(" {:.1f},{:.1f}", x.at(point.x), y.at(point.y));
    svg += fmt::format(R"(
<path d="M{0}h.01" fill="none" stroke="{1}" stroke-width="{2}" stroke-linecap="round"/>
<text x="425" y="{3}" fill="{1}">{4}</text>)",
                       path, bar_colors[i % bar_colors.size()], line.points.size() == 1 ? 9 : 2,
                       44 + 18 * i, html_escaped(line.label));
  }
  return svg + "</svg>\n";
}

}  // namespace

std::string to_html(const HtmlReport& report) {
  std::string page = fmt::format("{0}<title>{1}</title><h1>{1}</h1>\n<pre>{2}</pre>\n", report_head,
                                 html_escaped(report.title), html_escaped(report.notes));
  for (const HtmlReport::Section& section : report.sections) {
    page += "<h2>" + html_escaped(section.title) + "</h2>\n";
    for (const BarChart& chart : section.charts) page += chart_svg(chart);
    for (const LineChart& plot : section.plots) page += plot_svg(plot);
  }
  page += "<h2>All runs</h2><table>\n";
  for (const Row& row : report.table) {
    const char* const tag = &row == &report.table.front() ? "th" : "td";
    page += "<tr>";
    for (const Cell& cell : row)
      page += fmt::format("<{0}>{1}</{0}>", tag, html_escaped(cell.text));
    page += "</tr>\n";
  }
  return page + "</table></html>\n";
}

}  // namespace starling::agent::cli
