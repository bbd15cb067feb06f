#include "sim/lab/cli/table.h"

#include <algorithm>
#include <cmath>
#include <sstream>

#include <fmt/format.h>

#include "agent/base/humanize.h"
#include "agent/cli/html_report.h"

namespace starling::agent::lab {
namespace {

constexpr std::size_t bar_columns = 20;
constexpr double runs_in_time = 0.95;

std::string percent(double share) {
  return fmt::format("{:g} %", std::round(share * 1e6) / 1e4);
}

std::string title_of(const Experiment& experiment, const LabOptions& options) {
  std::string text =
      fmt::format("{} members, loss {}, {}, an event of {} bytes", grouped(experiment.members),
                  percent(experiment.loss), options.network, grouped(experiment.event_bytes));
  if (experiment.serf_share > 0) text += fmt::format(", {} Serf", percent(experiment.serf_share));
  if (experiment.dead_share > 0) text += fmt::format(", {} dead", percent(experiment.dead_share));
  if (experiment.churn > 0) text += fmt::format(", churn {:g}/s", experiment.churn);
  if (options.fanout > 0) text += fmt::format(", fanout {}", options.fanout);
  if (options.interval) text += fmt::format(", gossip every {}", time_text(*options.interval));
  if (experiment.id_gossip) text += ", id gossip";
  if (experiment.busy) text += ", busy";
  if (!options.repair) text += ", no repair";
  if (options.engines) text += ", production engines";
  return text + fmt::format("; {} runs, seed {}", options.runs, options.seed);
}

std::string when(std::optional<Duration> time) {
  return time ? time_text(*time) : "–";
}

// The time within which 95 % of the runs reached 99.9 % of the members.
std::optional<Duration> p95_time(const Series& series) {
  return series.time(&RunStats::p999, runs_in_time);
}

bool in_time(const Series& series, const LabOptions& options) {
  const auto time = p95_time(series);
  return time && options.within && *time <= *options.within;
}

std::string sent_text(double each) {
  if (each < 0.005) return "–";
  return fmt::format("{:.{}f}", each, each < 9.95 ? 2 : 1);
}

cli::Row row_of(const Series& series, const LabOptions& options) {
  const std::string rule = to_text(series.experiment.rule);
  cli::Row row{
      in_time(series, options) ? cli::Cell{"✓ " + rule, cli::Color::green} : cli::Cell{rule},
      {reached_text(series.missed())},
      {when(series.time(&RunStats::p50))},
      {when(series.time(&RunStats::p999))},
      {when(series.time(&RunStats::last))},
      {sent_text(series.mean(&RunStats::copies))},
      {sent_text(series.mean(&RunStats::ids))},
      {grouped(static_cast<std::uint64_t>(std::llround(series.mean(&RunStats::bytes))))}};
  if (options.within) row.insert(row.begin() + 4, cli::Cell{when(p95_time(series))});
  return row;
}

cli::Row head_of(const LabOptions& options) {
  cli::Row head;
  for (const std::string_view title :
       {"rule", "reached", "50 %", "99.9 %", "p95 of runs", "last", "copies", "ids", "bytes"}) {
    if (options.within || title != "p95 of runs")
      head.push_back({std::string(title), cli::Color::gray});
  }
  return head;
}

std::string advice(std::span<const Series* const> rows, const LabOptions& options, bool colored) {
  const Series& first = *rows.front();
  const std::string limit = time_text(*options.within);
  if (in_time(first, options)) {
    return fmt::format("{} is the cheapest rule that finishes within {}.\n",
                       bold(to_text(first.experiment.rule), colored), limit);
  }
  const std::string rule = bold(to_text(first.experiment.rule), colored);
  if (p95_time(first)) {
    return fmt::format("No rule finishes within {}; {} is the fastest.\n", limit, rule);
  }
  return fmt::format("No rule reaches 99.9 % in 95 % of the runs; {} misses the fewest members.\n",
                     rule);
}

std::string block(std::span<const Series> cluster, const LabOptions& options, bool colored) {
  std::vector<const Series*> rows;
  double max_bytes = 0;
  for (const Series& series : cluster) {
    rows.push_back(&series);
    max_bytes = std::max(max_bytes, series.mean(&RunStats::bytes));
  }
  if (options.within) {
    std::ranges::stable_sort(rows, [&](const Series* a, const Series* b) {
      const bool a_good = in_time(*a, options);
      if (a_good != in_time(*b, options)) return a_good;
      if (a_good) return a->mean(&RunStats::bytes) < b->mean(&RunStats::bytes);
      const Duration a_time = p95_time(*a).value_or(Duration::max());
      const Duration b_time = p95_time(*b).value_or(Duration::max());
      return a_time != b_time ? a_time < b_time : a->missed() < b->missed();
    });
  }
  std::string text = bold(title_of(cluster.front().experiment, options), colored) + "\n\n";
  std::vector<cli::Row> lines{head_of(options)};
  lines[0].push_back({"sent by each member", cli::Color::gray});
  for (const Series* series : rows) {
    const double share = max_bytes > 0 ? series->mean(&RunStats::bytes) / max_bytes : 0;
    lines.emplace_back(row_of(*series, options)).push_back({bar(share, bar_columns)});
  }
  text += aligned(lines, colored);
  if (options.within) text += "\n" + advice(rows, options, colored);
  return text;
}

// A plot omits the 0 of a missing time.
double plotted_ms(std::optional<Duration> time) {
  return std::chrono::duration<double, std::milli>(time.value_or(Duration())).count();
}

cli::LineChart spread_plot(std::span<const Series> cluster) {
  cli::LineChart plot{"Members without the event, %", "median time, ms"};
  for (const Series& series : cluster) {
    plot.lines.push_back({to_text(series.experiment.rule)});
    for (std::size_t point = 0; point < curve_points; ++point) {
      plot.lines.back().points.push_back({plotted_ms(series.time_at(point, 0.5)),
                                          100 * missing_at(point, series.experiment.members)});
    }
  }
  return plot;
}

cli::LineChart misses_plot(std::span<const Series> cluster) {
  cli::LineChart plot{"Members that gossip never reaches, %",
                      "m: messages pushed per member, without lost ones", true};
  double most = 0;
  for (const Series& series : cluster) {
    const double arrived = series.mean(&RunStats::pushed) * (1 - series.experiment.loss);
    plot.lines.push_back({to_text(series.experiment.rule), {{arrived, 100 * series.missed()}}});
    if (series.missed() > 0) most = std::max(most, arrived);
  }
  plot.lines.push_back({"theory: e^(−m)", {{0, 100}, {most, 100 * std::exp(-most)}}});
  return plot;
}

cli::LineChart growth_plot(std::span<const Series> all, const LabOptions& options, double loss) {
  cli::LineChart plot{"Median time until 99.9 % have the event, ms",
                      "members, loss " + percent(loss)};
  for (const StopRule& rule : options.rules) plot.lines.push_back({to_text(rule)});
  for (std::size_t at = 0; at < all.size(); ++at) {
    if (all[at].experiment.loss != loss) continue;
    plot.lines[at % plot.lines.size()].points.push_back(
        {static_cast<double>(all[at].experiment.members),
         plotted_ms(all[at].time(&RunStats::p999))});
  }
  for (auto& line : plot.lines) std::ranges::sort(line.points, {}, &cli::LineChart::Point::x);
  return plot;
}

}  // namespace

std::string aligned(std::span<const cli::Row> rows, bool colored) {
  cli::Columns columns;
  for (const cli::Row& row : rows) columns.add(row);
  std::ostringstream out;
  columns.print(out, colored);
  return out.str() + "\n";
}

std::string page(std::span<const Series> all, const LabOptions& options) {
  cli::HtmlReport report{.title = "starling lab",
                         .notes = "Simulated. Copies, ids and bytes are sent by each member."};
  const auto add_row = [&](cli::Row row, const cli::Row& rest) {
    row.insert(row.end(), rest.begin(), rest.end());
    report.table.push_back(std::move(row));
  };
  add_row({{"members"}, {"loss"}}, head_of(options));
  for (const Series& series : all)
    add_row({{grouped(series.experiment.members)}, {percent(series.experiment.loss)}},
            row_of(series, options));
  for (std::size_t at = 0; at < all.size(); at += options.rules.size()) {
    const auto cluster = all.subspan(at, options.rules.size());
    report.sections.push_back({title_of(all[at].experiment, options), {}, {spread_plot(cluster)}});
    if (!options.repair) report.sections.back().plots.push_back(misses_plot(cluster));
  }
  if (options.members.size() > 1) {
    report.sections.push_back({"Scaling"});
    for (const double loss : options.losses)
      report.sections.back().plots.push_back(growth_plot(all, options, loss));
  }
  return cli::to_html(report);
}

std::string table(std::span<const Series> all, const LabOptions& options, bool colored) {
  std::string text;
  for (std::size_t at = 0; at < all.size(); at += options.rules.size()) {
    if (at > 0) text += "\n";
    text += block(all.subspan(at, options.rules.size()), options, colored);
  }
  return text;
}

std::string runs_text(const LabOptions& options) {
  return fmt::format("{} events each, {}, seed {}", options.runs, options.network, options.seed);
}

std::string progress_line(const Progress& progress, std::optional<Duration> left,
                          std::size_t columns) {
  std::string line = fmt::format("{} {:3.0f} %  {}, {} members", bar(progress.share, bar_columns),
                                 100 * progress.share, to_text(progress.newest->rule),
                                 grouped(progress.newest->members));
  if (left) line += fmt::format(", {} left", time_text(*left));
  return fit_to_width(line, columns);
}

}  // namespace starling::agent::lab
