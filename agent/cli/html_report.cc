#include "agent/cli/html_report.h"

#include <algorithm>
#include <array>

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

}  // namespace

std::string to_html(const HtmlReport& report) {
  std::string page = fmt::format("{0}<title>{1}</title><h1>{1}</h1>\n<pre>{2}</pre>\n", report_head,
                                 html_escaped(report.title), html_escaped(report.notes));
  for (const HtmlReport::Section& section : report.sections) {
    page += "<h2>" + html_escaped(section.title) + "</h2>\n";
    for (const BarChart& chart : section.charts) page += chart_svg(chart);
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
