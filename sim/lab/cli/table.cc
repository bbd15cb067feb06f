#include "sim/lab/cli/table.h"

#include <algorithm>
#include <cmath>

#include <fmt/format.h>

#include "agent/base/humanize.h"
#include "sim/lab/cli/colorizer.h"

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

std::string line_of(const Series& series, double max_bytes, const LabOptions& options,
                    const Colorizer& colorizer) {
  const double bytes = series.mean(&RunStats::bytes);
  const std::string rule = fit_to_width(to_text(series.experiment.rule), 13);
  const bool good = in_time(series, options);
  std::string line = good ? colorizer.green("✓ " + rule) : (options.within ? "  " : "") + rule;
  line += align_right(reached_text(series.missed()), 9);
  line += align_right(when(series.time(&RunStats::p50)), 9);
  line += align_right(when(series.time(&RunStats::p999)), 9);
  if (options.within) line += align_right(when(p95_time(series)), 12);
  line += align_right(when(series.time(&RunStats::last)), 9);
  line += align_right(sent_text(series.mean(&RunStats::copies)), 9);
  line += align_right(sent_text(series.mean(&RunStats::ids)), 7);
  line += align_right(grouped(static_cast<std::uint64_t>(std::llround(bytes))), 9);
  std::string bar_text = bar(max_bytes > 0 ? bytes / max_bytes : 0, bar_columns);
  bar_text.erase(bar_text.find_last_not_of(' ') + 1);
  return line + "  " + colorizer.blue(bar_text) + "\n";
}

std::string head_of(const LabOptions& options, const Colorizer& colorizer) {
  std::string head = options.within ? "  " : "";
  head += fit_to_width("rule", 13) + align_right("reached", 9) + align_right("50 %", 9) +
          align_right("99.9 %", 9);
  if (options.within) head += align_right("p95 of runs", 12);
  head += align_right("last", 9) + align_right("copies", 9) + align_right("ids", 7) +
          align_right("bytes", 9);
  return colorizer.gray(head + "  sent by each member") + "\n";
}

std::string advice(std::span<const Series* const> rows, const LabOptions& options,
                   const Colorizer& colorizer) {
  const Series& first = *rows.front();
  const std::string limit = time_text(*options.within);
  if (in_time(first, options)) {
    return fmt::format("{} is the cheapest rule that finishes within {}.\n",
                       colorizer.bold(to_text(first.experiment.rule)), limit);
  }
  const std::string rule = colorizer.bold(to_text(first.experiment.rule));
  if (p95_time(first)) {
    return fmt::format("No rule finishes within {}; {} is the fastest.\n", limit, rule);
  }
  return fmt::format("No rule reaches 99.9 % in 95 % of the runs; {} misses the fewest members.\n",
                     rule);
}

std::string block(std::span<const Series> cluster, const LabOptions& options,
                  const Colorizer& colorizer) {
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
  std::string text = colorizer.bold(title_of(cluster.front().experiment, options)) + "\n\n";
  text += head_of(options, colorizer);
  for (const Series* series : rows) text += line_of(*series, max_bytes, options, colorizer);
  if (options.within) text += "\n" + advice(rows, options, colorizer);
  return text;
}

}  // namespace

std::string table(std::span<const Series> all, const LabOptions& options, bool colored) {
  const Colorizer colorizer(colored);
  std::string text;
  for (std::size_t at = 0; at < all.size(); at += options.rules.size()) {
    if (at > 0) text += "\n";
    text += block(all.subspan(at, options.rules.size()), options, colorizer);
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
